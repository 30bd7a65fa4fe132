package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/model"
)

// An instance's ID is made of these. A slow check is a TCP check with a long interval.
var (
	services = []string{"web", "db"}
	sources  = []string{"file", "agent", "catalog", "txn"}
	checks   = []string{"none", "ttl", "tcp", "http", "slow"}
)

func isExternal(source string) bool { return source == "catalog" || source == "txn" }

// registration is an instance as a user writes it.
type registration struct {
	*model.Definition
	source, check string
	guard         model.Guard
	notes         string
	meta          map[string]string
	large         bool // it may be refused for its size
}

func (c *cluster) newRegistration(s step) registration {
	parts := strings.Split(s.Instance, "-")
	r := registration{source: parts[1], check: parts[2], notes: s.Notes + strings.Repeat("<", s.LongNotes), large: s.LongTag+s.LongNotes > 100_000}
	r.Definition = &model.Definition{
		ID: s.Instance, Service: parts[0], Address: s.Address, AdminPort: s.AdminPort, Tags: slices.Clone(s.Tags), Zone: s.Zone,
		Priority: cmp.Or(s.Priority, 1), Weight: cmp.Or(s.Weight, 1), TTL: s.TTL,
		Port:     7100 + 100*slices.Index(services, parts[0]) + 10*slices.Index(sources, r.source) + slices.Index(checks, r.check),
		Interval: map[string]time.Duration{"tcp": time.Second, "http": time.Second, "slow": 10 * time.Second}[r.check],
	}
	if r.AdminPort > 0 {
		r.AdminPort -= r.Port - 7100 // instances that share an address and a port would share an SRV record
	}
	if s.LongTag > 0 {
		filler := "x"
		if r.large {
			filler = "<"
		}
		r.Tags = append(r.Tags, longTag(filler, s.LongTag))
	}
	r.meta = map[string]string{"version": "1"}
	for n := len(r.meta); n < s.Meta; n++ {
		r.meta[fmt.Sprintf("%0128d", n)] = strings.Repeat("v", 512)
	}
	if r.Service == "db" {
		r.guard = c.Guard
	}
	return r
}

// longTag returns a tag of the given length. Up to 255 characters it has dots that keep its labels valid.
func longTag(filler string, length int) string {
	tag := []byte(strings.Repeat(filler, length))
	for i := 60; length > 64 && length <= 255 && i < length; i += 60 {
		tag[i] = '.'
	}
	return string(tag)
}

// service returns the fields that files, the agent's API and the catalog share.
func (r registration) service() object {
	s := object{
		"ID": r.ID, "Address": r.Address, "Tags": r.Tags, "Meta": r.meta, "Weights": object{"Passing": r.Weight, "Warning": 1},
		"TaggedAddresses": object{"wan": object{"Address": "192.0.2.1", "Port": 1}},
		"DNS":             object{"Priority": r.Priority, "TTL": fmt.Sprint(r.TTL, "s")},
	}
	if r.AdminPort == 0 {
		s["Port"] = r.Port
	} else {
		s["Ports"] = []object{{"Name": "main", "Port": r.Port, "Default": true}, {"Name": "admin", "Port": r.AdminPort}}
	}
	if r.Zone != "" {
		s["Locality"] = object{"Region": "eu", "Zone": r.Zone}
	}
	switch r.guard {
	case model.AnswerAll:
		s["Guard"] = object{"WhenAllCritical": "all"}
	case model.Brake:
		s["Guard"] = object{"BrakePercent": 50}
	}
	return s
}

func (r registration) forAgent(h *host) object {
	s, check := r.service(), object{"Notes": r.notes}
	s["Name"] = r.Service
	target := netip.AddrPortFrom(h.addr, uint16(r.Port)).String()
	switch r.check {
	case "none":
		return s
	case "ttl":
		check["TTL"] = "24h"
	case "http":
		check["HTTP"], check["Interval"] = "http://"+target+"/health", r.Interval.String()
		check["Header"] = map[string][]string{"Authorization": {secret("check")}}
	default:
		check["TCP"], check["Interval"] = target, r.Interval.String()
	}
	s["Check"] = check
	return s
}

func (r registration) node() string { return "ext-" + r.ID }

func (r registration) externalCheck(status model.Status, notes string) object {
	return object{"Node": r.node(), "CheckID": "up", "Name": "up", "ServiceID": r.ID, "Status": cmp.Or(status, "critical"), "Notes": notes}
}

func (r registration) externalService() object {
	s := r.service()
	s["Service"] = r.Service
	return s
}

func (r registration) forCatalog(status model.Status) string {
	return jsonOf(object{"Node": r.node(), "Address": model.ExternalAddress, "Service": r.externalService(), "Check": r.externalCheck(status, r.notes)})
}

// forTransactions returns two transactions, so that both the service and the check can have the size of a whole request.
func (r registration) forTransactions(status model.Status) (first, second string) {
	check := func(notes string) object {
		return object{"Check": object{"Verb": "set", "Check": r.externalCheck(status, notes)}}
	}
	return jsonOf([]object{
		{"Node": object{"Verb": "set", "Node": object{"Node": r.node(), "Address": model.ExternalAddress}}},
		{"Service": object{"Verb": "set", "Node": r.node(), "Service": r.externalService()}},
		check(""),
	}), jsonOf([]object{check(r.notes)})
}

// registrations returns the instances of a source on a host.
func (h *host) registrations(source string) map[string]registration {
	if source == "file" {
		return h.files
	}
	return h.saved.services
}

// instanceAt returns the host that a step about an instance asks, and the instance's source. It returns nil if the step
// does not fit.
func (c *cluster) instanceAt(s step) (*host, string) {
	h, source := c.answering(s.At), strings.Split(s.Instance, "-")[1]
	if h == nil || h.open() || isExternal(source) && h.Datacenter != model.Home {
		return nil, ""
	}
	return h, source
}

func (c *cluster) register(s step) bool {
	h, source := c.instanceAt(s)
	if h == nil {
		return false
	}
	r := c.newRegistration(s)
	if isExternal(source) {
		c.externals[r.ID] = r
		c.registerExternal(h, r, model.Passing)
		return true
	}
	old, exists := h.registrations(source)[r.ID]
	if exists && old.Revocable && c.revoked {
		return false
	}
	r.Revocable = s.Revocable && c.ACL && !c.revoked && !h.Server
	if h.backends[r.ID] == nil {
		h.backends[r.ID] = &backend{port: r.Port, status: model.Passing}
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
		answer = h.callWith(r.token(), "PUT", "/v1/agent/service/register", jsonOf(r.forAgent(h)))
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
	path := filepath.Join(h.dir, "config", id+".json")
	if r == nil {
		must(os.Remove(path))
		return
	}
	s := r.forAgent(h)
	if r.Revocable {
		s["Token"] = r.token()
	}
	must(os.WriteFile(path, []byte(jsonOf(object{"service": s})), 0o600))
}

func (c *cluster) registerExternal(at *host, r registration, status model.Status) {
	if r.source == "catalog" {
		c.world.External(c.accepted(at, at.call("PUT", "/v1/catalog/register", r.forCatalog(status)), r.large), r.ID, r.Definition, status)
		return
	}
	first, second := r.forTransactions(status)
	outcome := c.accepted(at, at.call("PUT", "/v1/txn", first), r.large)
	if c.world.External(outcome, r.ID, r.Definition, status); outcome == model.Done {
		if c.accepted(at, at.call("PUT", "/v1/txn", second), r.large) == model.Unknown {
			c.world.External(model.Unknown, r.ID, r.Definition, status)
		}
	}
}

// accepted returns the outcome of a write. In calm weather it must succeed, unless it is too large.
func (c *cluster) accepted(at *host, r reply, large bool) model.Outcome {
	if r.status != http.StatusOK {
		c.log.note("%s answers %v", at.Name, r)
		if tooLarge := large && r.status/100 == 4; !tooLarge && c.mustSucceed(at) {
			broken("writes succeed in calm weather", "%s answers %v", at.Name, r)
		}
	}
	return r.outcome()
}

func (c *cluster) mustSucceed(at *host) bool {
	return c.wasCalm && c.world.Calm() && c.world.Current(at.Name)
}

func (c *cluster) deregister(s step) bool {
	h, source := c.instanceAt(s)
	if h == nil {
		return false
	}
	if isExternal(source) {
		answer := h.call("PUT", "/v1/catalog/deregister", jsonOf(object{"Node": "ext-" + s.Instance}))
		c.world.External(c.accepted(h, answer, false), s.Instance, nil, "")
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

func (c *cluster) maintenance(s step) bool {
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
	if c.accepted(h, h.call("PUT", fmt.Sprint(path, "?enable=", !s.Off), ""), false) == model.Done {
		h.saved.maintenance[s.Instance] = !s.Off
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
func (c *cluster) backend(s step) bool {
	status := model.Status(strings.TrimPrefix(s.Value, "critical"))
	if r, exists := c.externals[s.Instance]; exists {
		h, _ := c.instanceAt(s)
		if h != nil {
			c.registerExternal(h, r, status)
		}
		return h != nil
	}
	changed := false
	for _, h := range c.named(s.At) {
		for id, b := range h.backends {
			if (id == s.Instance || s.Instance == "") && !h.paused {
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

// restart closes the port of an instance with a slow check for a while, between two regular probes. A session that uses
// the check survives a short gap, and not a long one.
func (c *cluster) restart(s step) bool {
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
			broken("checks run", "%s on %s does not pass", check, h.Name)
		}
	}
	c.observe(model.ChangeTime)
	created := h.call("PUT", "/v1/session/create", jsonOf(object{"NodeChecks": []string{}, "ServiceChecks": []object{{"ID": check}}}))
	c.accepted(h, created, false)
	session, err := decode[struct{ ID string }](created)
	must(err)
	c.backend(step{At: s.At, Instance: r.ID, Value: "critical"})
	c.observe(time.Duration(s.Time))
	c.backend(step{At: s.At, Instance: r.ID, Value: "passing"})
	c.observe(time.Second)
	info := h.call("GET", "/v1/session/info/"+session.ID, "")
	if kept, short := strings.Contains(info.body, session.ID), time.Duration(s.Time) < 2*time.Second; kept != short {
		broken("only a failure that lasts ends a session", "%s on %s was down for %v, and its session is %v", r.ID, h.Name, time.Duration(s.Time), info)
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
		case r.check == "none", status == model.Warning && r.check != "http" && r.check != "ttl":
			status = model.Passing
		case r.check == "ttl":
			answer := h.call("PUT", "/v1/agent/check/update/service:"+id, jsonOf(object{"Status": cmp.Or(status, "critical")}))
			b.unreported = c.accepted(h, answer, false) != model.Done
		}
		all[id] = model.Registration{Definition: r.Definition, Status: status, Unreported: b.unreported, Maintenance: h.saved.maintenance[id]}
	}
	c.world.Registered(h.Name, all, h.saved.maintenance[""])
}

// backend is the program behind an instance.
type backend struct {
	port       int
	status     model.Status
	unreported bool // the agent has not taken its last report
	warns      atomic.Bool
	listener   net.Listener
}

// listen opens or closes the backend's port, as its status says.
func (b *backend) listen(h *host) {
	b.warns.Store(b.status == model.Warning)
	if b.listener != nil {
		must(b.listener.Close())
		b.listener = nil
	}
	if b.status == model.Critical || !h.powered {
		return
	}
	l, err := h.programs.Load().Listen("tcp", netip.AddrPortFrom(h.addr, uint16(b.port)).String())
	must(err)
	b.listener = l
	go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if b.warns.Load() {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
}
