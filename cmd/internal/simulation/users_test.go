package simulation

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
)

// homeAgent returns the named host if its agent answers, and belongs to dc1 as a full member. Otherwise it returns nil.
func (c *cluster) homeAgent(name string) *host {
	if h := c.answering(name); h != nil && h.Datacenter == model.Home && !h.open() {
		return h
	}
	return nil
}

// maxValue is the size of the largest value of a key.
const maxValue = 512 << 10

func keyPath(key string) string { return "/v1/kv/keys/" + url.PathEscape(key) }

func (c *cluster) key(s step) bool {
	h := c.homeAgent(s.At)
	if h == nil {
		return false
	}
	method, value := "PUT", s.Value+strings.Repeat("\x00", max(0, s.Size-len(s.Value)))
	if s.Off {
		method, value = "DELETE", ""
	}
	outcome := c.accepted(h, h.call(method, keyPath(s.Name), value), len(value) > maxValue)
	if outcome == model.Done && len(value) > maxValue {
		broken("limits hold", "%s accepts a value of %d bytes", h.Name, len(value))
	}
	c.world.Key(outcome, s.Name, value)
	return true
}

// lock has each host take its own lock, with a session that lasts as long as its node.
func (c *cluster) lock(s step) (done bool) {
	for _, h := range c.named(s.At) {
		if c.homeAgent(h.Name) == nil || h.locked || !c.world.Calm() || !c.world.Current(h.Name) {
			continue
		}
		created := h.call("PUT", "/v1/session/create", `{"LockDelay":"0s"}`)
		c.accepted(h, created, false)
		session, err := decode[struct{ ID string }](created)
		must(err)
		answer := h.call("PUT", "/v1/kv/held/"+h.Name+"?acquire="+session.ID, "")
		c.world.Locked(c.accepted(h, answer, false), h.Name)
		h.locked, done = true, true
	}
	return done
}

// update sends a signed dynamic update that replaces or deletes a name.
func (c *cluster) update(s step) bool {
	h := c.homeAgent(s.At)
	if h == nil {
		return false
	}
	name, address := s.Name+".dhcp.consul.", s.Value
	record, err := mdns.NewRR(name + " 0 A " + address)
	must(err)
	m := new(mdns.Msg).SetUpdate("consul.")
	if m.RemoveName([]mdns.RR{record}); s.Off {
		address = ""
	} else {
		m.Insert([]mdns.RR{record})
	}
	m.SetTsig("updates.", mdns.HmacSHA256, 300, time.Now().Unix())
	outcome := model.Unknown
	r, err := c.exchange(h, []string{"udp", "tcp"}[c.rng.IntN(2)], m)
	switch {
	case err == nil && r.Rcode == mdns.RcodeSuccess:
		outcome = model.Done
	case c.mustSucceed(h):
		broken("writes succeed in calm weather", "%s answers an update with %v, %v", h.Name, r, err)
	case err == nil:
		outcome = model.Refused
	}
	c.world.Record(outcome, name, address)
	return true
}

// revoke deletes the token of the revocable instances.
func (c *cluster) revoke(s step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.ACL || c.revoked || !c.world.CanRevoke() {
		return false
	}
	c.revoked = true
	c.world.Revoked()
	c.accepted(h, h.call("DELETE", "/v1/acl/token/"+revocableAccessor, ""), false)
	return true
}

// guestToken may read services, nodes, sessions, agents and the keys of the step "key".
const guestToken = "00000000-0000-4000-8000-00000000000b"

// prying lists requests whose replies hold secrets for a management token, or might by mistake.
var prying = [][3]string{
	{"GET", "/v1/kv/private/password"},
	{"GET", "/v1/kv/private/password?raw&stale"},
	{"GET", "/v1/kv/p?recurse"},
	{"GET", "/v1/kv/p?recurse&dc=dc1"},
	{"PUT", "/v1/txn", `[{"KV":{"Verb":"get-tree","Key":"p"}}]`},
	{"PUT", "/v1/txn?stale", `[{"KV":{"Verb":"get","Key":"private/password"}}]`},
	{"PUT", "/v1/txn", `[{"KV":{"Verb":"check-not-exists","Key":"keys/none"}},{"KV":{"Verb":"get-tree","Key":""}}]`},
	{"GET", "/v1/acl/tokens"},
	{"GET", "/v1/acl/token/" + revocableAccessor},
	{"GET", "/v1/acl/token/self"},
	{"GET", "/v1/agent/self"},
	{"GET", "/v1/agent/services"},
	{"GET", "/v1/agent/checks"},
	{"GET", "/v1/agent/members"},
	{"GET", "/v1/health/state/any"},
	{"GET", "/v1/dns/explain?name=web.service.consul"},
	{"GET", "/v1/dns/keys"},
	{"GET", "/v1/operator/keyring?local-only"},
	{"GET", "/v1/operator/dnssec/keys"},
	{"GET", "/v1/snapshot?stale"},
}

// intrude asks for secrets without the right. Only a complete refusal protects those that the reply would encode.
func (c *cluster) intrude(s step) bool {
	h := c.answering(s.At)
	if h == nil || !c.ACL {
		return false
	}
	encodedMark := base64.StdEncoding.EncodeToString([]byte(mark[:12]))
	began := time.Now()
	for _, i := range c.rng.Perm(len(prying)) {
		method, path, body := prying[i][0], prying[i][1], prying[i][2]
		for _, token := range []string{"", guestToken, "00000000-0000-4000-8000-00000000000c"} {
			r := h.callWith(token, method, path, body)
			opaque := strings.HasPrefix(path, "/v1/snapshot") || strings.HasSuffix(path, "dnssec/keys")
			if strings.Contains(r.body, mark) || strings.Contains(r.body, encodedMark) || opaque && r.status == http.StatusOK {
				broken("secrets stay secret", "%s %s %s at %s with the token %q: %v", method, path, body, h.Name, token, r)
			}
			if time.Since(began) > 10*time.Second { // requests wait for a leader
				return true
			}
		}
	}
	return true
}
