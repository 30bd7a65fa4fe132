package login

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"muster/catalog/acl"
	"muster/contrib/testkit/testjwt"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func pemOf(key any) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(key))}))
}

func sign(alg jose.SignatureAlgorithm, key any, payload string) string {
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, nil))
	return must(must(signer.Sign([]byte(payload))).CompactSerialize())
}

func stored(cfg acl.JWTConfig) *acl.StoredMethod {
	return &acl.StoredMethod{Method: acl.AuthMethod{Config: &cfg}}
}

// mismatch describes how an error differs from one that contains want. An empty want stands for no error.
func mismatch(err error, want string) string {
	if want == "" && err == nil || want != "" && err != nil && strings.Contains(err.Error(), want) {
		return ""
	}
	return fmt.Sprintf("got %v, want %q", err, want)
}

// The time is 10000 in all cases.
func TestJWTs(t *testing.T) {
	key, other := must(rsa.GenerateKey(rand.Reader, 2048)), must(rsa.GenerateKey(rand.Reader, 2048))
	curve := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	const valid = `{"iss": "us", "aud": "muster", "exp": 10100}`
	with := func(claims string) string { return sign(jose.RS256, key, `{"iss": "us", "aud": "muster"`+claims+`}`) }
	good, encode := strings.Split(sign(jose.RS256, key, valid), "."), base64.RawURLEncoding.EncodeToString
	for _, tc := range []struct {
		name, jwt string
		change    func(*acl.JWTConfig)
		want      string
	}{
		{name: "valid", jwt: sign(jose.RS256, key, valid) + "\n"},
		{name: "another listed algorithm", jwt: sign(jose.ES256, curve, valid), change: func(c *acl.JWTConfig) { c.JWTSupportedAlgs = []string{"RS256", "ES256"} }},
		{name: "one of several audiences", jwt: sign(jose.RS256, key, `{"iss": "us", "aud": ["x", "muster"], "exp": 10100}`)},
		{name: "expired within the skew", jwt: with(`, "exp": 9941`)},
		{name: "no end, within the lifetime", jwt: with(`, "iat": 9791`)},
		{name: "a distant end, with a start", jwt: with(`, "iat": 9000, "exp": 90000`)},

		{name: "empty", want: "is not a signed JWT"},
		{name: "a secret", jwt: "0b7bb1d4-0000-4000-8000-000000000000", want: "is not a signed JWT"},
		{name: "oversized", jwt: with(`, "pad": "` + strings.Repeat("x", MaxJWTBytes) + `"`), want: "bytes, the limit is 16384"},
		{name: "the algorithm none", jwt: encode([]byte(`{"alg":"none"}`)) + "." + good[1] + ".", want: `algorithm is "none", and the auth method accepts only [RS256]`},
		{name: "no signature", jwt: good[0] + "." + good[1] + ".", want: "no key of the issuer verifies"},
		{name: "the public key as a shared secret", jwt: sign(jose.HS256, []byte(pemOf(key.Public())), valid), want: `algorithm is "HS256"`},
		{name: "a known key with an unlisted algorithm", jwt: sign(jose.ES256, curve, valid), want: `algorithm is "ES256"`},
		{name: "another key", jwt: sign(jose.RS256, other, valid), want: "no key of the issuer verifies"},
		{name: "changed claims", jwt: good[0] + "." + encode([]byte(`{"iss": "us", "aud": "muster", "exp": 10101}`)) + "." + good[2], want: "no key of the issuer verifies"},
		{name: "claims that are no object", jwt: sign(jose.RS256, key, `[]`), want: "claims are malformed"},
		{name: "a claim twice", jwt: with(`, "exp": 1, "exp": 10100`), want: "claims are malformed"},
		{name: "another issuer", jwt: sign(jose.RS256, key, `{"iss": "them", "aud": "muster", "exp": 10100}`), want: `issuer is "them", and the auth method wants "us"`},
		{name: "another audience", jwt: sign(jose.RS256, key, `{"iss": "us", "aud": "vault", "exp": 10100}`), want: `audience is ["vault"], and the auth method wants one of ["muster"]`},
		{name: "no audience", jwt: sign(jose.RS256, key, `{"iss": "us", "exp": 10100}`), want: "audience is []"},
		{name: "an audience that is not bound", jwt: with(`, "exp": 10100`), change: func(c *acl.JWTConfig) { c.BoundAudiences = nil }, want: "has no BoundAudiences"},
		{name: "no times", jwt: with(""), want: "valid forever"},
		{name: "expired", jwt: with(`, "exp": 9939`), want: "expired at 1970-01-01T02:45:39Z"},
		{name: "expired, without skew", jwt: with(`, "exp": 9999`), change: func(c *acl.JWTConfig) { c.ClockSkewLeeway = -1 }, want: "expired at"},
		{name: "no end, after the lifetime", jwt: with(`, "iat": 9789`), want: "expired at"},
		{name: "not yet valid", jwt: with(`, "iat": 9000, "nbf": 10061, "exp": 20000`), want: "not valid before"},
		{name: "issued in the future", jwt: with(`, "iat": 10061, "nbf": 9000, "exp": 20000`), want: "not valid before"},
		{name: "only a distant end", jwt: with(`, "exp": 10211`), want: "not valid before"},
		{name: "an object for a variable", jwt: with(`, "exp": 10100, "team": {}`), want: `claim "team" is no string`},
	} {
		cfg := acl.JWTConfig{
			JWTValidationPubKeys: []string{pemOf(curve.Public()), pemOf(key.Public())},
			BoundIssuer:          "us", BoundAudiences: []string{"muster"}, ClaimMappings: map[string]string{"team": "team"},
		}
		if tc.change != nil {
			tc.change(&cfg)
		}
		if _, err := Verify(stored(cfg), tc.jwt, time.Unix(10000, 0)); mismatch(err, tc.want) != "" {
			t.Errorf("%s: %s", tc.name, mismatch(err, tc.want))
		}
	}
}

func TestClaimsBecomeVariables(t *testing.T) {
	const key = testjwt.Key("k")
	jwt := key.Sign(testjwt.Claims{
		"sub": "pod", "kubernetes.io": testjwt.Claims{"namespace": "Shop", "a/b": []string{"first"}}, "admin": true, "id": uint64(1<<53 + 1), "ratio": 2.9,
		"groups": []any{"a", "", 7}, "one": "x", "null": nil,
	})
	got, err := Verify(stored(acl.JWTConfig{
		JWTValidationPubKeys: []string{key.PEM()}, JWTSupportedAlgs: []string{"EdDSA"},
		ClaimMappings: map[string]string{
			"/kubernetes.io/namespace": "ns", "/kubernetes.io/a~1b/0": "first", "admin": "admin", "id": "id", "ratio": "ratio",
			"missing": "missing", "/sub/missing": "below", "null": "null",
		},
		ListClaimMappings: map[string]string{"groups": "groups", "one": "one", "missing": "missing"},
	}), jwt, time.Now())
	want := Identity{"pod", acl.Claims{
		Value: map[string]string{"ns": "Shop", "first": "first", "admin": "true", "id": "9007199254740993", "ratio": "2"},
		List:  map[string][]string{"groups": {"a", "7"}, "one": {"x"}},
	}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestSelectors(t *testing.T) {
	cfg := &acl.JWTConfig{ClaimMappings: map[string]string{"a": "job", "b": "service"}, ListClaimMappings: map[string]string{"c": "groups", "d": "teams"}}
	claims := acl.Claims{Value: map[string]string{"job": "web"}, List: map[string][]string{"groups": {"admins"}}}
	for selector, want := range map[string]string{
		``: "match", `value.job == web`: "match", `value.job matches "^w" and "admins" in list.groups`: "match", `"admin" in list.groups`: "",
		`"job" in value`: "match", `"service" in value`: "", `"service" not in value`: "match",
		`value.service == ""`: "", `value.service != "db"`: "match", `value.service matches ".*"`: "", `"x" in list.teams`: "",
		`value.job ==`: "invalid", `claims.job == web`: "invalid",
	} {
		got := ""
		if len(Matching(cfg, []*acl.BindingRule{{Selector: selector}}, claims)) == 1 {
			got = "match"
		}
		if CheckSelector(cfg, selector) != nil {
			got = cmp.Or(got, "invalid")
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", selector, got, want)
		}
	}
}
