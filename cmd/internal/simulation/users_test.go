package simulation

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// homeAgent returns the named host if its agent answers, and belongs to dc1 as a full member. Otherwise it returns nil.
func (c *cluster) homeAgent(name string) *host {
	if h := c.answering(name); h != nil && h.Datacenter == model.Home && !h.open() {
		return h
	}
	return nil
}

// calmAgent returns the named host if its agent is a full member of any datacenter, and its requests must succeed.
// Otherwise it returns nil.
func (c *cluster) calmAgent(name string) *host {
	if h := c.answering(name); h != nil && !h.open() && c.mustSucceed(h) {
		return h
	}
	return nil
}

func keyPath(key string) string { return "/v1/kv/keys/" + url.PathEscape(key) }

func (c *cluster) key(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || h.open() {
		return false
	}
	method, value := "PUT", s.Value+strings.Repeat("\x00", max(0, s.Size-len(s.Value)))
	if s.Off {
		method, value = "DELETE", ""
	}
	outcome := c.accepted(h, h.callHome(method, keyPath(s.Name), value), len(value) > plan.MaxValue)
	if outcome == model.Done && len(value) > plan.MaxValue {
		broken("limits hold", "%s accepts a value of %d bytes", h.Label, len(value))
	}
	c.world.Key(outcome, s.Name, value)
	return true
}

// lock takes a lock for each named host, or for an external instance.
func (c *cluster) lock(s plan.Step) (done bool) {
	for _, h := range c.named(s.At) {
		l, session := model.Lock{Node: h.Label, On: s.Instance}, object{"Node": h.Node, "LockDelay": "0s"}
		if r, exists := c.externals[s.Instance]; exists {
			l.Node, session["Node"], session["NodeChecks"], session["ServiceChecks"] = r.node(), r.node(), []string{}, []object{{"ID": r.Check}}
		} else if s.Instance == model.NodeCheckID {
			session["NodeChecks"] = []string{"serfHealth", model.NodeCheckID}
		} else if s.Instance != "" {
			session["ServiceChecks"] = []object{{"ID": "service:" + s.Instance}}
		}
		session["Name"] = l.Key()
		at := c.calmAgent(cmp.Or(s.To, h.Label))
		if at == nil || c.homeAgent(h.Label) == nil {
			continue
		}
		holder, known := holdersAt(at)
		switch {
		case !known:
			broken("requests succeed in calm weather", "%s cannot read the locks", at.Label)
		case s.Off && holder[l.Key()] != "":
			c.unlock(at, l, holder[l.Key()], s.Value)
			done = true
		case !s.Off && holder[l.Key()] == "" && c.world.CanLock(l):
			c.acquire(at, l, session)
			done = true
		}
	}
	return done
}

func (c *cluster) acquire(at *host, l model.Lock, session object) {
	created := at.callHome("PUT", "/v1/session/create", jsonOf(session))
	c.accepted(at, created, false)
	if r := at.callHome("PUT", "/v1/kv/"+l.Key()+"?acquire="+parsed[struct{ ID string }](created).ID, ""); r.body != "true" {
		broken("a free lock can be taken", "%s at %s: %v", l.Key(), at.Label, r)
	}
	if c.world.Locked(l); !slices.Contains(c.locks, l) {
		c.locks = append(c.locks, l)
	}
}

// unlock ends a lock and its session. If how is release or delete, it does that to the key first. The tag that follows
// the lock must then be gone while the session still lives.
func (c *cluster) unlock(at *host, l model.Lock, session, how string) {
	switch how {
	case "release":
		c.accepted(at, at.callHome("PUT", "/v1/kv/"+l.Key()+"?release="+session, ""), false)
	case "delete":
		c.accepted(at, at.callHome("DELETE", "/v1/kv/"+l.Key(), ""), false)
	}
	if how != "" && l.On == "" {
		r := at.callHome("GET", "/v1/catalog/node-services/"+c.named(l.Node)[0].Node+"?consistent", "")
		for _, s := range parsed[struct{ Services []serviceJSON }](r).Services {
			if slices.Contains(s.Tags, model.LeaderTag) {
				broken("a tag ends with its lock", "%s on %s has %q after the %s", s.ID, l.Node, s.Tags, how)
			}
		}
	}
	c.world.Unlocked(c.accepted(at, at.callHome("PUT", "/v1/session/destroy/"+session, ""), false), l)
}

// holdersAt returns the session of each key that the step "lock" uses.
func holdersAt(at *host) (sessions map[string]string, known bool) {
	r := at.callHome("GET", "/v1/kv/held/?recurse&consistent", "")
	keys, err := decode[[]struct{ Key, Session string }](r)
	sessions = map[string]string{}
	for _, k := range keys {
		sessions[k.Key] = k.Session
	}
	return sessions, err == nil || r.status == http.StatusNotFound
}

// query creates, replaces or deletes a prepared query in the datacenter of a host.
func (c *cluster) query(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil {
		return false
	}
	method, path, body := "DELETE", "/v1/query/"+model.QueryID(s.Name), ""
	exists := h.call("GET", path, "").status == http.StatusOK
	if q := s.Query; q != nil {
		service := object{"Service": q.Service, "Tags": q.Tags, "OnlyPassing": q.OnlyPassing}
		if q.Failover {
			service["Failover"] = pick(c, object{"NearestN": 1}, object{"Datacenters": []string{model.Home, model.Remote}})
		}
		definition := object{"Name": s.Name, "Service": service}
		if q.TTL > 0 {
			definition["DNS"] = object{"TTL": fmt.Sprint(q.TTL, "s")}
		}
		if method, body = "PUT", jsonOf(definition); !exists {
			method, path = "POST", "/v1/query?id="+model.QueryID(s.Name)
		}
	} else if !exists {
		return false
	}
	c.world.Prepared(c.accepted(h, h.call(method, path, body), false), h.Datacenter, s.Name, s.Query)
	return true
}

// greed starts a program that writes and lists large keys as fast as it can. All promises hold meanwhile.
func (c *cluster) greed(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil {
		return false
	}
	value := strings.Repeat("g", 32<<10)
	for n := range 24 {
		c.background.Go(func() {
			key := fmt.Sprint("/v1/kv/greed/", n%4)
			for _, r := range [][3]string{{"PUT", key, fmt.Sprint(n, value)}, {"GET", "/v1/kv/greed/?recurse"}, {"GET", "/v1/health/state/any"}, {"DELETE", key}} {
				h.callWith(secret("greedy"), r[0], r[1], r[2]) // it may be refused
			}
		})
	}
	return true
}

// update sends a signed dynamic update that replaces a name, or deletes it if there is no address.
func (c *cluster) update(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil {
		return false
	}
	name, address := s.Name+".dhcp.consul.", s.Value
	if s.Off {
		c.world.Record(c.accepted(h, h.call("DELETE", "/v1/dns/records?name="+s.Name+".dhcp", ""), false), name, "")
		return true
	}
	record, err := mdns.NewRR(name + " 0 A " + cmp.Or(address, "0.0.0.0"))
	must(err)
	m := new(mdns.Msg).SetUpdate("consul.")
	if m.RemoveName([]mdns.RR{record}); address != "" {
		m.Insert([]mdns.RR{record})
	}
	m.SetTsig("updates.", mdns.HmacSHA256, 300, time.Now().Unix())
	outcome := model.Unknown
	r, err := c.exchange(h, []string{"udp", "tcp"}[c.rng.IntN(2)], m)
	switch {
	case err == nil && r.Rcode == mdns.RcodeSuccess:
		outcome = model.Done
	case c.mustSucceed(h):
		broken("writes succeed in calm weather", "%s answers an update with %v, %v", h.Label, r, err)
	case err == nil:
		outcome = model.Refused
	}
	c.world.Record(outcome, name, address)
	return true
}
