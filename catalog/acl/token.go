package acl

import (
	"crypto/sha256"
	"encoding/json"
	"log/slog"
	"time"
)

// Token grants the holder of its secret the permissions of its policies, roles and identities. Its JSON form is both
// Consul's API and the snapshot format.
type Token struct {
	AccessorID  string // public name of the token
	SecretID    string
	Description string
	Grants
	Roles []Link `json:",omitempty"`
	// Local tokens exist in their own datacenter only.
	Local bool
	// AuthMethod names the method of the login that made the token, and Workload is the subject of its JWT.
	AuthMethod string `json:",omitempty" level:"5"`
	Workload   string `json:",omitempty" level:"5"`
	// ExpirationTTL is the lifetime of a new token. Only requests have it; rows have ExpirationTime.
	ExpirationTTL  time.Duration `json:",omitempty"`
	ExpirationTime *time.Time    `json:",omitempty"` // nil: never
	CreateTime     time.Time
	Hash           []byte // of the mutable fields; see [Token.contentHash]
	CreateIndex    uint64
	ModifyIndex    uint64
	// Copied marks a row that came from the primary datacenter. A request's value is ignored.
	Copied bool `json:",omitempty"`
	// SecretHash replaces SecretID on client agents, and in copies. Requests cannot set it.
	SecretHash *SecretHash `json:",omitempty" key:"-"`
}

// Hidden replaces a secret that the reader may not see. It is never a valid secret.
const Hidden = "<hidden>"

// SecretHash is the SHA-256 sum of a secret.
type SecretHash [sha256.Size]byte

// HashSecret returns the hash by which tokens are found.
func HashSecret(secret string) SecretHash { return sha256.Sum256([]byte(secret)) }

// MarshalJSON writes the hash as base64.
func (h SecretHash) MarshalJSON() ([]byte, error) { return json.Marshal(h[:]) }

// UnmarshalJSON is the inverse of MarshalJSON.
func (h *SecretHash) UnmarshalJSON(data []byte) error {
	var sum []byte
	if err := json.Unmarshal(data, &sum); err != nil {
		return err
	}
	if len(sum) != len(h) {
		return errorf(Invalid, "SecretHash has %d bytes instead of %d", len(sum), len(h))
	}
	copy(h[:], sum)
	return nil
}

// String names the token without its secret, so that it can be logged.
func (t Token) String() string { return "token " + t.AccessorID }

// LogValue is String for structured logs.
func (t Token) LogValue() slog.Value { return slog.StringValue(t.String()) }

// secretKey returns a secret's key in the index.
func secretKey(secret string) string {
	hash := HashSecret(secret)
	return string(hash[:])
}

func (t *Token) secretKey() string {
	if t.SecretHash != nil {
		return string(t.SecretHash[:])
	}
	return secretKey(t.SecretID)
}

// Expired reports whether the token has expired at now.
func (t *Token) Expired(now time.Time) bool {
	return t.ExpirationTime != nil && !now.Before(*t.ExpirationTime)
}

// grantsNothing reports whether the token has no policy, role or identity.
func (t *Token) grantsNothing() bool {
	return len(t.Policies)+len(t.Roles)+len(t.ServiceIdentities)+len(t.NodeIdentities)+len(t.TemplatedPolicies) == 0
}

// Hide returns the token with [Hidden] as its secret.
func (t Token) Hide() Token {
	t.SecretID, t.SecretHash = Hidden, nil
	return t
}

// Redact returns the token with its secret replaced by the hash.
func (t Token) Redact() Token {
	if t.SecretHash == nil {
		h := HashSecret(t.SecretID)
		t.SecretID, t.SecretHash = "", &h
	}
	return t
}

// contentHash hashes the token's mutable fields. It must not depend on the secret, because everyone with acl:read sees
// it.
func (t *Token) contentHash() []byte {
	return hashOf(&Token{Description: t.Description, Grants: t.Grants, Roles: t.Roles, Local: t.Local})
}

// hashOf returns a hash of the JSON form of a value.
func hashOf(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // these types always encode
	}
	sum := sha256.Sum256(text)
	return sum[:]
}
