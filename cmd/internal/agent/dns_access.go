package agent

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/dns/resolve"
)

// dnsMemory remembers what DNS may tell: it asks at every batch of queries.
type dnsMemory struct {
	last     atomic.Pointer[dnsAccess]
	settling sync.Mutex // held while last is replaced
}

// dnsAccess is what DNS may tell, and what that was made of.
type dnsAccess struct {
	tables acl.Tables
	secret string
	rule   downRule

	who     acl.Caller
	err     error
	expires time.Time       // zero: never
	may     *resolve.Access // nil: everything, because refusals are only reported
}

// downRule says how to decide: by the tables, or in one way for everybody because no server was heard of for too long.
type downRule struct {
	everybody acl.Level
	byCopy    bool
}

// forDNS returns what DNS may tell from a snapshot that was last known to be current some time ago. It is the same
// as before for as long as the token may read the same.
func (x *access) forDNS(s *catalog.Snapshot, age time.Duration) *resolve.Access {
	tables, secret, rule := s.ACL(), x.tokens.current().ForDNS(), downRule{byCopy: true}
	if x.standing != nil {
		rule.everybody, rule.byCopy = x.settings.CutOff(age, true)
	}
	if last := x.dns.last.Load(); last.holds(tables, secret, rule) {
		return last.may
	}
	x.dns.settling.Lock()
	defer x.dns.settling.Unlock()
	last := x.dns.last.Load()
	if last.holds(tables, secret, rule) {
		return last.may
	}
	now := &dnsAccess{tables: tables, secret: secret, rule: rule}
	now.who, now.err = x.callerOfDNS(tables, secret, rule)
	now.expires = expiryOf(tables, now.who)
	switch {
	case last != nil && last.who == now.who && last.err == now.err:
		now.may = last.may
	case x.settings.ReportOnly:
		now.tell(x.log, "DNS would refuse names")
	default:
		now.may = resolve.NewAccess(now.who, now.err)
		now.may.Captured = x.captured
		now.tell(x.log, "DNS refuses names")
	}
	x.dns.last.Store(now)
	return now.may
}

// captured returns what a prepared query may read by its own token, nil if it has none. A token that is not known may read nothing.
func (x *access) captured(q *catalog.PreparedQuery) *resolve.Access {
	hash := q.Captured()
	if hash == nil {
		return nil
	}
	tables := x.snapshot().ACL()
	who, err := x.ResolveHash(tables, *hash, time.Now())
	own := resolve.NewAccess(who, err)
	own.Expires = expiryOf(tables, who)
	return own
}

// sayWhatDNSTells has the log say it once the catalog is there, and not only when somebody asks.
func (a *Agent) sayWhatDNSTells(ctx context.Context) {
	select {
	case <-a.current:
		_ = (*answers)(a).View()
	case <-ctx.Done():
	}
}

// holds reports whether nothing has changed that the access was made of.
func (d *dnsAccess) holds(tables acl.Tables, secret string, rule downRule) bool {
	return d != nil && d.tables == tables && d.secret == secret && d.rule == rule && (d.expires.IsZero() || time.Now().Before(d.expires))
}

var errNoServer = errors.New("no contact with a server for longer than acl.token_ttl, and acl.down_policy is deny")

// callerOfDNS returns as whom DNS answers.
func (x *access) callerOfDNS(t acl.Tables, secret string, rule downRule) (acl.Caller, error) {
	switch {
	case !rule.byCopy && rule.everybody == acl.Deny:
		return acl.Caller{}, errNoServer
	case !rule.byCopy:
		return acl.Caller{AccessorID: acl.AnonymousID, Authorizer: x.everyone[rule.everybody]}, nil
	}
	who, err := x.resolver.ResolveDNS(t, secret, time.Now())
	if errors.Is(err, acl.ErrNotBootstrapped) {
		// Agents get their tokens before these exist when a cluster is switched over. Nobody has restricted anything yet.
		return x.resolver.ResolveDNS(t, "", time.Now())
	}
	return who, err
}

// tell says in the log what DNS does from now on. A token that lacks something is a warning, with the text given.
func (d *dnsAccess) tell(log *slog.Logger, refuses string) {
	lacks := ""
	if d.err == nil {
		lacks = lacking(d.who, needsOfDNS)
	}
	switch {
	case d.err != nil:
		log.Warn(refuses, "reason", "the token in acl.tokens.dns, else acl.tokens.default, cannot be used", "error", d.err)
	case lacks != "":
		log.Warn(refuses, "accessor", d.who.AccessorID, "lacks", lacks)
	case d.who.AccessorID == acl.AnonymousID:
		log.Info("everyone who can reach DNS sees all names and addresses; acl.tokens.dns restricts this")
	}
}

// expiryOf returns when the token of a caller ends, zero for never.
func expiryOf(t acl.Tables, who acl.Caller) time.Time {
	if token, _ := t.Token(who.AccessorID); token.ExpirationTime != nil {
		return *token.ExpirationTime
	}
	return time.Time{}
}
