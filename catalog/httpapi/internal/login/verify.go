// Package login verifies JWTs for auth methods, fetches their issuers' keys, and selects binding rules.
package login

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	josejson "github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/mitchellh/pointerstructure"

	"muster/catalog/acl"
)

// MaxJWTBytes is the size of the largest JWT.
const MaxJWTBytes = 16 << 10

// Consul's defaults.
const (
	defaultClockSkew = time.Minute
	defaultLifetime  = 150 * time.Second
)

// ErrNoKey means that no known key verifies a JWT. The issuer may have a new one.
var ErrNoKey = errors.New("no key of the issuer verifies the JWT's signature")

// Identity is what a valid JWT proves.
type Identity struct {
	Subject string
	Claims  acl.Claims
}

// Verify checks a JWT against a method at a time. Its errors are for the caller, so they hold no setting of the method
// until the signature is verified, except for the algorithms.
func Verify(m *acl.StoredMethod, token string, now time.Time) (Identity, error) {
	cfg := m.Method.Config
	signed, err := parse(cfg, token)
	if err != nil {
		return Identity{}, err
	}
	keys, err := keysOf(m)
	if err != nil {
		return Identity{}, err
	}
	kid := signed.Signatures[0].Header.KeyID
	for _, key := range keys {
		if kid != "" && key.KeyID != "" && key.KeyID != kid {
			continue
		}
		if payload, err := signed.Verify(key.Key); err == nil {
			return identify(cfg, payload, now)
		}
	}
	return Identity{}, ErrNoKey
}

// parse reads a JWT that is signed with one of the method's algorithms.
func parse(cfg *acl.JWTConfig, token string) (*jose.JSONWebSignature, error) {
	if len(token) > MaxJWTBytes {
		return nil, fmt.Errorf("the JWT has %d bytes, the limit is %d", len(token), MaxJWTBytes)
	}
	var algorithms []jose.SignatureAlgorithm
	for _, name := range cfg.JWTSupportedAlgs {
		algorithms = append(algorithms, jose.SignatureAlgorithm(name))
	}
	if len(algorithms) == 0 {
		algorithms = append(algorithms, jose.RS256)
	}
	signed, err := jose.ParseSignedCompact(strings.TrimSpace(token), algorithms)
	if wrong, is := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); is {
		return nil, fmt.Errorf("the JWT's algorithm is %.20q, and the auth method accepts only %s", wrong.Got, algorithms)
	}
	if err != nil { // its text may quote the token
		return nil, errors.New("the bearer token is not a signed JWT")
	}
	return signed, nil
}

// identify checks and maps the claims of a JWT whose signature is verified.
func identify(cfg *acl.JWTConfig, payload []byte, now time.Time) (Identity, error) {
	var all map[string]any
	numbers := json.NewDecoder(bytes.NewReader(payload))
	numbers.UseNumber()
	var std jwt.Claims
	if err := cmp.Or(numbers.Decode(&all), josejson.Unmarshal(payload, &std)); err != nil {
		return Identity{}, fmt.Errorf("the JWT's claims are malformed: %w", err)
	}
	if err := cmp.Or(checkTimes(cfg, &std, now), checkParties(cfg, &std)); err != nil {
		return Identity{}, err
	}
	claims, err := mapClaims(cfg, all)
	return Identity{std.Subject, claims}, err
}

func leeway(set, fallback time.Duration) time.Duration { return max(cmp.Or(set, fallback), 0) }

// checkTimes derives a missing end or start of the JWT's life from the other times, as Consul does.
func checkTimes(cfg *acl.JWTConfig, c *jwt.Claims, now time.Time) error {
	issued, start, end := c.IssuedAt.Time(), c.NotBefore.Time(), c.Expiry.Time()
	if c.IssuedAt == nil && c.NotBefore == nil && c.Expiry == nil {
		return errors.New("the JWT has none of the claims iat, nbf and exp, so it would be valid forever")
	}
	if start.Before(issued) {
		start = issued
	}
	switch {
	case c.Expiry == nil:
		end = start.Add(leeway(cfg.ExpirationLeeway, defaultLifetime))
	case start.IsZero():
		start = end.Add(-leeway(cfg.NotBeforeLeeway, defaultLifetime))
	}
	switch skew := leeway(cfg.ClockSkewLeeway, defaultClockSkew); {
	case now.Add(-skew).After(end):
		return fmt.Errorf("the JWT expired at %s", end.UTC().Format(time.RFC3339))
	case now.Add(skew).Before(start):
		return fmt.Errorf("the JWT is not valid before %s", start.UTC().Format(time.RFC3339))
	}
	return nil
}

// checkParties checks the issuer and the audience. Only with discovery does Consul accept an audience that is not bound.
func checkParties(cfg *acl.JWTConfig, c *jwt.Claims) error {
	for _, issuer := range []string{cfg.BoundIssuer, cfg.OIDCDiscoveryURL} {
		if issuer != "" && c.Issuer != issuer {
			return fmt.Errorf("the JWT's issuer is %.200q, and the auth method wants %q", c.Issuer, issuer)
		}
	}
	switch bound := cfg.BoundAudiences; {
	case len(bound) > 0 && !slices.ContainsFunc(bound, c.Audience.Contains):
		return fmt.Errorf("the JWT's audience is %.200q, and the auth method wants one of %q", []string(c.Audience), bound)
	case len(bound) == 0 && len(c.Audience) > 0 && cfg.OIDCDiscoveryURL == "":
		return errors.New("the JWT has an audience, and the auth method has no BoundAudiences")
	}
	return nil
}

// mapClaims returns the variables of a method. A missing claim gets none, because selectors ask whether one exists.
func mapClaims(cfg *acl.JWTConfig, all map[string]any) (acl.Claims, error) {
	out := acl.Claims{Value: map[string]string{}, List: map[string][]string{}}
	for claim, name := range cfg.ClaimMappings {
		if value := lookup(all, claim); value != nil {
			text, err := textOf(claim, value)
			if err != nil {
				return out, err
			}
			out.Value[name] = text
		}
	}
	for claim, name := range cfg.ListClaimMappings {
		value := lookup(all, claim)
		if value == nil {
			continue
		}
		values, isList := value.([]any)
		if !isList {
			values = []any{value}
		}
		out.List[name] = []string{}
		for _, value := range values {
			text, err := textOf(claim, value)
			if err != nil {
				return out, err
			}
			if text != "" {
				out.List[name] = append(out.List[name], text)
			}
		}
	}
	return out, nil
}

// lookup returns the claim with a name or at a JSON pointer, or nil.
func lookup(all map[string]any, claim string) any {
	if !strings.HasPrefix(claim, "/") {
		return all[claim]
	}
	value, err := pointerstructure.Get(all, claim)
	if err != nil {
		return nil
	}
	return value
}

// textOf converts a claim. A number loses its fraction, as in Consul.
func textOf(claim string, value any) (string, error) {
	switch value := value.(type) {
	case string:
		return value, nil
	case bool:
		return strconv.FormatBool(value), nil
	case json.Number:
		if !strings.ContainsAny(value.String(), ".eE") {
			return value.String(), nil // a float would round a large ID to that of another workload
		}
		if f, err := value.Float64(); err == nil {
			return strconv.FormatFloat(math.Trunc(f), 'f', 0, 64), nil
		}
	}
	return "", fmt.Errorf("the JWT's claim %q is no string, number or boolean", claim)
}
