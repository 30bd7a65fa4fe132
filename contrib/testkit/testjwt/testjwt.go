// Package testjwt issues JWTs for tests. It shares no code with the verifier.
package testjwt

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"time"
)

// Key is an EdDSA key. Its text is both its ID and its seed.
type Key string

// Claims are the payload of a JWT.
type Claims map[string]any

func (k Key) private() ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(k))
	return ed25519.NewKeyFromSeed(seed[:])
}

var encode = base64.RawURLEncoding.EncodeToString

// Sign returns a JWT that was issued now, unless the claims say otherwise.
func (k Key) Sign(claims Claims) string {
	all := Claims{"iat": time.Now().Unix()}
	maps.Copy(all, claims)
	payload, err := json.Marshal(all)
	if err != nil {
		panic(err)
	}
	signed := encode(fmt.Appendf(nil, `{"alg":"EdDSA","kid":%q}`, k)) + "." + encode(payload)
	return signed + "." + encode(ed25519.Sign(k.private(), []byte(signed)))
}

// PEM returns the public key.
func (k Key) PEM() string {
	der, err := x509.MarshalPKIXPublicKey(k.private().Public())
	if err != nil {
		panic(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

// JWKS returns a JWK set with the public key.
func (k Key) JWKS() string {
	return fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","kid":%q,"x":%q}]}`, k, encode(k.private().Public().(ed25519.PublicKey)))
}
