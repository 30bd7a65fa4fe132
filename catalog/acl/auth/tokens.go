package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/acl"
	"muster/catalog/local"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
	"muster/catalog/stats"
)

// tokensFile, in the data directory, stores the tokens that were set over HTTP. Its name and format are Consul's.
const tokensFile = "acl-tokens.json"

// Tokens returns the agent's own tokens.
func (x *Enforcer) Tokens() acl.AgentTokens { return *x.current() }

// AdoptTokens saves the tokens of another agent, by kind. Tokens that this agent has saved itself stay.
func (x *Enforcer) AdoptTokens(tokens map[string]string) error {
	for kind, secret := range tokens {
		name, err := new(acl.AgentTokens).Set(kind, secret)
		if err == nil && secret != "" && !x.saved(name) {
			err = x.SetToken(kind, secret)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", tokensFile, err)
		}
	}
	return nil
}

// Secret returns the token for the agent's own requests. dc names a remote datacenter, or is empty for the local one.
func (x *Enforcer) Secret(dc string) string {
	t := x.current()
	if dc != "" && t.Replication != "" {
		return string(t.Replication)
	}
	return t.ForAgent()
}

// SecretFor returns the token for this agent's own requests to a datacenter. A linked one needs only the certificate.
// It gets no token: the agent's could write here, and the replication token could write in the primary.
func (x *Enforcer) SecretFor(dc string) string {
	if x.node.Snapshot().Trust().Link(dc) != nil {
		return ""
	}
	return x.Secret(dc)
}

// tokenStore holds the agent's own tokens. Tokens set over HTTP override those of the configuration.
type tokenStore struct {
	file   string // empty: tokens set over HTTP last until the next reload
	log    *slog.Logger
	active atomic.Pointer[acl.AgentTokens]

	mu  sync.Mutex
	set map[string]string // by name
}

func newTokenStore(configured acl.AgentTokens, file string, log *slog.Logger) *tokenStore {
	t := &tokenStore{file: file, log: log, set: map[string]string{}}
	if file != "" {
		data, err := os.ReadFile(file)
		if err == nil {
			if err = json.Unmarshal(data, &t.set); err != nil {
				err = fmt.Errorf("damaged: %w", err)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.set = map[string]string{}
			atomicfile.GiveUp(log, file, "the tokens that were set with muster acl set-agent-token; set them again", err)
		}
	}
	t.ConfigureTokens(configured)
	return t
}

func (t *tokenStore) current() *acl.AgentTokens { return t.active.Load() }

// saved reports whether a token was set over HTTP.
func (t *tokenStore) saved(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.set[name] != ""
}

// ConfigureTokens applies the tokens of a configuration. Tokens saved in the file still override them.
func (t *tokenStore) ConfigureTokens(configured acl.AgentTokens) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.file == "" {
		clear(t.set)
	}
	next := configured
	for name, secret := range t.set {
		if _, err := next.Set(name, secret); err != nil {
			t.log.Warn("a saved token is not used", "file", t.file, "kind", name, "error", err)
		}
	}
	t.active.Store(&next)
}

// SetToken sets the token of one kind, and saves it if there is a file; see [acl.AgentTokens.Set]. After an empty
// secret, the next restart uses the configured token again.
func (t *tokenStore) SetToken(kind, secret string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := *t.current()
	name, err := next.Set(kind, secret)
	if err != nil {
		return err
	}
	set := maps.Clone(t.set)
	if set[name] = secret; secret == "" {
		delete(set, name)
	}
	if t.file != "" {
		data, err := json.Marshal(set)
		if err == nil {
			err = atomicfile.Replace(t.file, data)
		}
		if err != nil {
			return fmt.Errorf("save the token: %w", err)
		}
	}
	t.set = set
	t.active.Store(&next)
	return nil
}

// need is a permission that one of the agent's own tokens should have.
type need struct {
	resource acl.Resource
	level    acl.Level
	name     string // empty: all names
}

var dnsNeeds = []need{{acl.Node, acl.Read, ""}, {acl.Service, acl.Read, ""}}

// AddStats describes the agent's own tokens for `muster info`: accessor, missing permissions, expiry and errors. It also
// lists the registrations that ACLs refuse. `muster doctor` evaluates the result.
func (x *Enforcer) AddStats(out stats.Values, s *state.Snapshot, node string, refused []local.Refusal) {
	tables := s.ACL()
	secrets := x.current()
	add := func(token stats.Token, who acl.Caller, err error, needs ...need) {
		if err != nil {
			out.SetText(token.Problem(), err.Error())
			return
		}

		accessor := who.AccessorID
		if accessor == acl.AnonymousID {
			accessor = "anonymous"
		}
		out.SetText(token.Accessor(), accessor)

		if lacks := missingPermissions(who, needs); lacks != "" {
			out.SetText(token.Lacks(), lacks)
		}
		if at := expiryOf(tables, who); !at.IsZero() {
			out.SetTime(token.Expires(), at)
		}
	}

	who, err := x.dnsCaller(tables, secrets.ForDNS(), downRule{useTables: true})
	add(stats.DNSToken, who, err, dnsNeeds...)

	who, err = x.Resolver.Resolve(tables, secrets.ForAgent(), time.Now())
	add(stats.AgentToken, who, err, need{acl.Node, acl.Write, node})

	for token, secret := range map[stats.Token]acl.Secret{
		stats.DefaultToken:    secrets.Default,
		stats.ConfigFileToken: secrets.ConfigFileServiceRegistration,
	} {
		if secret != "" {
			who, err = x.Resolver.Resolve(tables, string(secret), time.Now())
			add(token, who, err)
		}
	}

	for _, r := range refused {
		out.SetText(stats.Refused.Item(stats.RefusedName(r.ServiceID)), r.Reason)
	}
}

// AddGoneTokens lists the services that are in the catalog, although their tokens are not valid any more. tokens is by
// service ID.
func (x *Enforcer) AddGoneTokens(out stats.Values, s *state.Snapshot, node string, tokens map[string]string) {
	for id, secret := range tokens {
		if _, err := x.Resolver.Resolve(s.ACL(), secret, time.Now()); err != nil && s.Instance(node, id) != nil {
			out.SetText(stats.GoneTokens.Item(id), err.Error())
		}
	}
}

// missingPermissions lists the needs that a caller does not meet.
func missingPermissions(who acl.Caller, needs []need) string {
	var out []string
	for _, n := range needs {
		switch {
		case n.name == "" && who.RequireBelow(n.resource, n.level, "") != nil:
			out = append(out, fmt.Sprintf("%v:%v on all names", n.resource, n.level))
		case n.name != "" && who.Require(n.resource, n.level, n.name) != nil:
			out = append(out, fmt.Sprintf("%v:%v on %q", n.resource, n.level, n.name))
		}
	}
	return strings.Join(out, ", ")
}
