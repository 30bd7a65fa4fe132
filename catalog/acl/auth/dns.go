package auth

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/acl"
	"muster/catalog/state"
)

// Reader is the token with which DNS reads. With an error, it reads nothing.
type Reader struct {
	Who acl.Caller
	Err error
}

// dnsCache caches the access of DNS, which asks for it with every batch of queries.
type dnsCache struct {
	last atomic.Pointer[dnsAccess]
	mu   sync.Mutex // held while last is replaced
}

// dnsAccess is what DNS may answer, with the inputs it was computed from.
type dnsAccess struct {
	tables acl.Tables
	secret string
	rule   downRule

	Reader
	expires time.Time // zero: never
	access  *Reader   // nil: refusals are only reported
}

// downRule says whether the local ACL tables decide, or down_policy gives everybody the same level.
type downRule struct {
	forAll    acl.Level
	useTables bool
}

// DNSReader returns as whom DNS reads a snapshot of the given age, or nil if nothing is refused. It returns the same
// pointer, without allocating, for as long as the DNS token's permissions are unchanged.
func (x *Enforcer) DNSReader(s *state.Snapshot, age time.Duration) *Reader {
	tables, secret, rule := s.ACL(), x.current().ForDNS(), downRule{useTables: true}
	if x.client {
		rule.forAll, rule.useTables = x.settings.CutOff(age, true)
	}
	if last := x.dns.last.Load(); last.valid(tables, secret, rule) {
		return last.access
	}
	x.dns.mu.Lock()
	defer x.dns.mu.Unlock()
	last := x.dns.last.Load()
	if last.valid(tables, secret, rule) {
		return last.access
	}
	now := &dnsAccess{tables: tables, secret: secret, rule: rule}
	now.Who, now.Err = x.dnsCaller(tables, secret, rule)
	now.expires = expiryOf(tables, now.Who)
	switch {
	case last != nil && last.Reader == now.Reader:
		now.access = last.access
	case x.settings.ReportOnly:
		now.log(x.log, "DNS would refuse names")
	default:
		now.access = new(now.Reader)
		now.log(x.log, "DNS refuses names")
	}
	x.dns.last.Store(now)
	return now.access
}

// QueryReader returns the reader for a prepared query's own token, and when it expires. Zero means never.
func (x *Enforcer) QueryReader(hash acl.SecretHash) (Reader, time.Time) {
	tables := x.node.Snapshot().ACL()
	who, err := x.ResolveHash(tables, hash, time.Now())
	return Reader{who, err}, expiryOf(tables, who)
}

// valid reports whether the inputs are unchanged and the token has not expired.
func (d *dnsAccess) valid(tables acl.Tables, secret string, rule downRule) bool {
	return d != nil && d.tables == tables && d.secret == secret && d.rule == rule && (d.expires.IsZero() || time.Now().Before(d.expires))
}

var errNoServer = errors.New("no contact with a server for longer than acl.token_ttl, and acl.down_policy is deny")

// dnsCaller returns the identity that DNS answers with.
func (x *Enforcer) dnsCaller(t acl.Tables, secret string, rule downRule) (acl.Caller, error) {
	switch {
	case !rule.useTables && rule.forAll == acl.Deny:
		return acl.Caller{}, errNoServer
	case !rule.useTables:
		return acl.Caller{AccessorID: acl.AnonymousID, Authorizer: x.everyone[rule.forAll]}, nil
	}
	who, err := x.Resolver.ResolveDNS(t, secret, time.Now())
	if errors.Is(err, acl.ErrNotBootstrapped) {
		// When ACLs are being turned on, agents get their tokens before the tokens exist. Nothing is restricted yet.
		return x.Resolver.ResolveDNS(t, "", time.Now())
	}
	return who, err
}

// log describes the new access of DNS. If the token is unusable or lacks a permission, it warns with the given message.
func (d *dnsAccess) log(log *slog.Logger, warning string) {
	lacks := ""
	if d.Err == nil {
		lacks = missingPermissions(d.Who, dnsNeeds)
	}
	switch {
	case d.Err != nil:
		log.Warn(warning, "reason", "the token in acl.tokens.dns, else acl.tokens.default, cannot be used", "error", d.Err)
	case lacks != "":
		log.Warn(warning, "accessor", d.Who.AccessorID, "lacks", lacks)
	case d.Who.AccessorID == acl.AnonymousID:
		log.Info("everyone who can reach DNS sees all names and addresses; acl.tokens.dns restricts this")
	}
}

// expiryOf returns when a caller's token expires, or zero for never.
func expiryOf(t acl.Tables, who acl.Caller) time.Time {
	if token, _ := t.Token(who.AccessorID); token.ExpirationTime != nil {
		return *token.ExpirationTime
	}
	return time.Time{}
}
