package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// registrations returns the instances of a source on a host.
func (h *host) registrations(source string) map[string]registration {
	if source == "file" {
		return h.files
	}
	return h.saved.services
}

// instanceAt returns the host that a step about an instance asks, and the instance's source. It returns nil if the step
// does not fit.
func (c *cluster) instanceAt(s plan.Step) (*host, string) {
	h, source := c.answering(s.At), strings.Split(s.Instance, "-")[1]
	if h == nil || h.open() || plan.IsExternal(source) && h.Datacenter != model.Home {
		return nil, ""
	}
	return h, source
}

func (c *cluster) register(s plan.Step) bool {
	h, source := c.instanceAt(s)
	if h == nil {
		return false
	}
	r := c.newRegistration(s)
	if plan.IsExternal(source) {
		status := model.Passing
		if old, exists := c.externals[r.ID]; exists {
			status = old.status
		}
		c.registerExternal(h, r, status)
		return true
	}
	old, exists := h.registrations(source)[r.ID]
	if exists && old.Revocable && c.revoked {
		return false
	}
	if r.TagRules = s.TagRules; r.TagRules {
		r.SinglePrimary = s.SinglePrimary
		r.rules = tagRules(cmp.Or(s.LockOf, h.Label), s.SinglePrimary)
	}
	if s.LockOf != h.Label {
		r.LockOf = s.LockOf
	}
	r.Revocable = s.Revocable && c.ACL && !c.revoked && !h.Server
	if h.backends[r.ID] == nil {
		h.backends[r.ID] = &backend{port: r.backendPort, status: model.Passing}
		h.backends[r.ID].listen(h)
	}
	var answer reply
	if source == "file" {
		h.writeService(r.ID, &r)
		if answer = h.call("PUT", "/v1/agent/reload", ""); answer.status != http.StatusOK {
			if h.writeService(r.ID, nil); exists {
				h.writeService(r.ID, &old)
			}
		}
	} else {
		path := "/v1/agent/service/register"
		if s.Unchecked {
			path += "?replace-existing-checks"
		}
		answer = h.callWith(r.token(), "PUT", path, jsonOf(r.forAgent()))
	}
	if c.accepted(h, answer, r.large) == model.Done {
		h.registrations(source)[r.ID] = r
		c.registered(h)
	}
	return true
}

func (r registration) token() string {
	if r.Revocable {
		return secret("revocable")
	}
	return secret("services")
}

// writeService writes the file of a service, or removes it.
func (h *host) writeService(id string, r *registration) {
	path := filepath.Join(h.configDir(), id+".json")
	if r == nil {
		must(os.Remove(path))
		return
	}
	s := r.forAgent()
	if r.Revocable || r.TagRules { // the token of an enrolled host may read no keys
		s["Token"] = r.token()
	}
	must(os.WriteFile(path, []byte(jsonOf(object{"service": s})), 0o600))
}

// external is an instance on a node without an agent.
type external struct {
	registration
	status model.Status
}

func (c *cluster) registerExternal(at *host, r registration, status model.Status) {
	c.externals[r.ID] = external{r, status}
	write := func(path, body string, d *model.Definition) model.Outcome {
		outcome := c.accepted(at, at.call("PUT", path, body), r.large)
		c.world.External(outcome, r.nodeAddress, d, status)
		return outcome
	}
	if r.source == "catalog" {
		write("/v1/catalog/register", r.forCatalog(status), r.Definition)
		return
	}
	begun := r.Definition
	if r.large {
		begun = new(*r.Definition)
		begun.Notes = ""
	}
	if first, second := r.forTransactions(status, begun.Notes); write("/v1/txn", first, begun) == model.Done && r.large {
		write("/v1/txn", second, r.Definition)
	}
}

// accepted returns the outcome of a write. In calm weather it must succeed, unless it is too large.
func (c *cluster) accepted(at *host, r reply, large bool) model.Outcome {
	if r.status != http.StatusOK {
		c.log.note("%s answers %v", at.Label, r)
		if tooLarge := large && r.status/100 == 4; !tooLarge && c.mustSucceed(at) {
			broken("writes succeed in calm weather", "%s answers %v", at.Label, r)
		}
	}
	return r.outcome()
}

// mustSucceed reports whether an agent's requests must work. One of dc2 may forward them to any server.
func (c *cluster) mustSucceed(at *host) bool {
	return c.wasCalm && c.world.Calm() && c.world.Current(at.Label) && (at.Datacenter == model.Home || c.world.AllCurrent())
}

func (c *cluster) deregister(s plan.Step) bool {
	h, source := c.instanceAt(s)
	if h == nil {
		return false
	}
	if plan.IsExternal(source) {
		what := object{"Node": model.ExternalNode(s.Instance)}
		if s.Off {
			what["ServiceID"] = s.Instance
		}
		delete(c.externals, s.Instance)
		c.world.ExternalGone(c.accepted(h, h.call("PUT", "/v1/catalog/deregister", jsonOf(what)), false), s.Instance, !s.Off)
		return true
	}
	r, exists := h.registrations(source)[s.Instance]
	if !exists {
		return false
	}
	path := "/v1/agent/service/deregister/" + r.ID
	if source == "file" {
		h.writeService(r.ID, nil)
		path = "/v1/agent/reload"
	}
	if c.accepted(h, h.call("PUT", path, ""), false) == model.Done {
		delete(h.registrations(source), r.ID)
		delete(h.saved.maintenance, r.ID)
		c.registered(h)
	} else if source == "file" {
		h.writeService(r.ID, &r)
	}
	return true
}

func (c *cluster) maintenance(s plan.Step) bool {
	h, path := c.answering(s.At), "/v1/agent/maintenance"
	if h == nil || h.open() {
		return false
	}
	if s.Instance != "" {
		r, exists := h.instances()[s.Instance]
		if !exists || r.Revocable && c.revoked {
			return false
		}
		path = "/v1/agent/service/maintenance/" + r.ID
	}
	m := maintenance{model.Maintenance{On: !s.Off}, s.Value == "drain"}
	switch path = fmt.Sprint(path, "?enable=", m.On); {
	case m.drain && h.saved.maintenance[s.Instance].On:
		return false
	case m.drain:
		path = "/v1/agent/drain?service=" + s.Instance
	case s.Time > 0:
		path, m.Until = fmt.Sprint(path, "&expires=", time.Duration(s.Time)), time.Now().Add(time.Duration(s.Time))
	}

	// A deployment first tries with -min-others. If that refuses, the operator drains anyway.
	drained := m.drain && s.Instance != "" && c.drainBesideAnother(h, h.instances()[s.Instance])
	if drained || c.accepted(h, h.call("PUT", path, ""), false) == model.Done {
		if s.Off && h.saved.maintenance[s.Instance].drain {
			c.world.DrainEnded(h.Label, s.Instance)
		}
		h.saved.maintenance[s.Instance] = m
		c.registered(h)
	}
	return true
}

func statusOf(s plan.Step) model.Status { return model.Status(strings.TrimPrefix(s.Value, "critical")) }

// nodeCheck registers a TTL check of the node, reports its status, or deregisters it.
func (c *cluster) nodeCheck(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || h.open() || s.Off && !h.saved.nodeCheck {
		return false
	}
	path, body := "/v1/agent/check/register", jsonOf(object{"ID": model.NodeCheckID, "Name": "disk", "TTL": "24h", "Status": s.Value})
	if s.Off {
		path, body = "/v1/agent/check/deregister/"+model.NodeCheckID, ""
	}
	if h.saved.nodeCheck && !s.Off || c.accepted(h, h.call("PUT", path, body), false) == model.Done {
		h.saved.nodeCheck, h.checkStatus = !s.Off, statusOf(s)
		c.registered(h)
	}
	return true
}

func (h *host) instances() map[string]registration {
	all := maps.Clone(h.files)
	maps.Copy(all, h.saved.services)
	return all
}

// backend changes what the check of an instance finds. It also works while the agent is down.
func (c *cluster) backend(s plan.Step) bool {
	status := statusOf(s)
	if r, exists := c.externals[s.Instance]; exists {
		h, _ := c.instanceAt(s)
		if h != nil {
			c.registerExternal(h, r.registration, status)
		}
		return h != nil
	}
	changed := false
	for _, h := range c.named(s.At) {
		for id, b := range h.backends {
			if strings.HasPrefix(id, s.Instance) && !h.paused {
				b.status, changed = status, true
				b.listen(h)
			}
		}
		if changed && h.answers() {
			c.registered(h)
		}
	}
	return changed
}

func (c *cluster) service(s plan.Step) bool {
	changed := false
	for _, h := range c.hosts {
		for id, r := range h.instances() {
			if r.Service == s.Name && c.backend(plan.Step{At: h.Label, Instance: id, Value: s.Value}) {
				changed = true
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.externals)) {
		if c.externals[id].Service == s.Name && c.backend(plan.Step{At: "c1", Instance: id, Value: s.Value}) {
			changed = true
		}
	}
	return changed
}

// restart closes the port of an instance with a slow check for a while, between two regular probes. A session that uses
// the check survives a short gap, and not a long one.
func (c *cluster) restart(s plan.Step) bool {
	h := c.homeAgent(s.At)
	if h == nil || !c.mustSucceed(h) {
		return false
	}
	r, exists := h.instances()[s.Instance]
	if !exists || r.check != "slow" || r.Revocable || h.backends[r.ID].status == model.Critical {
		return false
	}
	check := "service:" + r.ID
	for began := time.Now(); !c.justPassed(h, check); c.observe(500 * time.Millisecond) {
		if time.Since(began) > 3*r.Interval {
			broken("checks run", "%s on %s does not pass", check, h.Label)
		}
	}
	c.observe(model.ChangeTime)
	created := h.call("PUT", "/v1/session/create", jsonOf(object{"NodeChecks": []string{}, "ServiceChecks": []object{{"ID": check}}}))
	c.accepted(h, created, false)
	session, err := decode[struct{ ID string }](created)
	must(err)
	c.backend(plan.Step{At: s.At, Instance: r.ID, Value: "critical"})
	c.observe(time.Duration(s.Time))
	c.backend(plan.Step{At: s.At, Instance: r.ID, Value: "passing"})
	c.observe(time.Second)
	info := h.call("GET", "/v1/session/info/"+session.ID, "")
	if kept, short := strings.Contains(info.body, session.ID), time.Duration(s.Time) < 2*time.Second; kept != short {
		broken("only a failure that lasts ends a session", "%s on %s was down for %v, and its session is %v", r.ID, h.Label, time.Duration(s.Time), info)
	}
	c.accepted(h, h.call("PUT", "/v1/session/destroy/"+session.ID, ""), false)
	return true
}

// justPassed reports whether a slow check passes, and its next probe is far away.
func (c *cluster) justPassed(h *host, check string) bool {
	all, err := decode[[]api.CheckStanding](h.call("GET", "/v1/agent/checks/standing", ""))
	must(err)
	return slices.ContainsFunc(all, func(s api.CheckStanding) bool {
		return s.CheckID == check && s.Status == "passing" && s.Next != nil && time.Until(*s.Next) > 7*time.Second
	})
}

// registered tells the model what a running agent holds. Programs with TTL checks report their status.
func (c *cluster) registered(h *host) {
	all := map[string]model.Registration{}
	for id, r := range h.instances() {
		b := h.backends[id]
		status := b.status
		switch {
		case r.check == "none", status == model.Warning && (r.check == "tcp" || r.check == "slow"):
			status = model.Passing
		case r.check == "ttl":
			answer := h.call("PUT", "/v1/agent/check/update/service:"+id, jsonOf(object{"Status": cmp.Or(status, "critical")}))
			b.unreported = c.accepted(h, answer, false) != model.Done
		}
		unreported := r.TagRules && !c.reportRole(h, id) || b.unreported
		all[id] = model.Registration{
			Definition: r.Definition, Status: status, Promoted: r.TagRules && b.promoted, Unreported: unreported, Maintenance: h.saved.maintenance[id].Maintenance,
		}
	}
	own := model.OwnNode{Maintenance: h.saved.maintenance[""].Maintenance}
	if h.saved.nodeCheck {
		verb := map[model.Status]string{model.Passing: "pass", model.Warning: "warn", model.Critical: "fail"}[h.checkStatus]
		own.Check = model.NodeCheck{Exists: true, Status: h.checkStatus}
		own.Unreported = c.accepted(h, h.call("PUT", "/v1/agent/check/"+verb+"/"+model.NodeCheckID, ""), false) != model.Done
	}
	c.world.Registered(h.Label, own, all)
}

// backend is the program behind an instance.
type backend struct {
	port       int
	status     model.Status
	promoted   bool // it is a primary
	unreported bool // the agent has not taken its last report
	warns      atomic.Bool
	hangsUntil atomic.Pointer[time.Time]
	failures   atomic.Pointer[failures]
	listeners  []net.Listener
}

// listen opens or closes the backend's port, as its status says. Checks use loopback, and the leader the host's address.
func (b *backend) listen(h *host) {
	b.warns.Store(b.status == model.Warning)
	for _, l := range b.listeners {
		must(l.Close())
	}
	if b.listeners = nil; b.status == model.Critical || !h.powered {
		return
	}
	for _, address := range []string{"127.0.0.1", h.Address} {
		l, err := h.programs.Load().Listen("tcp", fmt.Sprint(address, ":", b.port))
		must(err)
		b.listeners = append(b.listeners, l)
		go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if until := b.hangsUntil.Load(); until != nil {
				time.Sleep(time.Until(*until))
			}
			if b.failures.Load().strike(w) {
				return
			}
			if b.warns.Load() {
				w.WriteHeader(http.StatusTooManyRequests)
			}
		}))
	}
}
