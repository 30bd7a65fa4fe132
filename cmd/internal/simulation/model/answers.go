package model

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// Home is the datacenter of external instances, keys and dynamic records.
const Home = "dc1"

// ExternalAddress is the address of all nodes without an agent.
const ExternalAddress = "10.9.0.1"

// Question asks for the instances of a service.
type Question struct {
	Datacenter, Service string
	Tag                 string // empty: all instances
	Admin               bool   // only those with the port "admin", and with that port
	Type                string // A, AAAA or SRV
}

// Name returns the domain name of the question.
func (q Question) Name() string {
	name := q.Service + ".service." + q.Datacenter + ".consul."
	switch {
	case q.Admin:
		return "admin.port." + name
	case q.Tag != "":
		return q.Tag + "." + name
	}
	return name
}

// Expectation describes the right answers. Records are addresses, or for SRV "PRIORITY WEIGHT PORT ADDRESS".
type Expectation struct {
	Must, May []string // sorted; May includes Must
	Limit     int      // if positive, an answer has a subset of this size
	TTLs      []int    // the possible TTLs; nil: any
}

// Check returns an error if the records are not a right answer.
func (e Expectation) Check(got []string, ttl int) error {
	for _, r := range got {
		if !slices.Contains(e.May, r) {
			return fmt.Errorf("has %q, but at most %q are healthy", r, e.May)
		}
	}
	if e.Limit > 0 && len(got) > e.Limit {
		return fmt.Errorf("has %q, but the limit is %d", got, e.Limit)
	}
	for _, r := range e.Must {
		if !slices.Contains(got, r) && (e.Limit == 0 || len(got) < e.Limit) {
			return fmt.Errorf("has %q, without the healthy %q", got, r)
		}
	}
	if len(got) > 0 && e.TTLs != nil && !slices.Contains(e.TTLs, ttl) {
		return fmt.Errorf("has the TTL %d, want one of %d", ttl, e.TTLs)
	}
	return nil
}

// state is one way in which an agent may see an instance.
type state struct {
	*Definition // nil: not registered
	node        Host
	status      Status // of its check and its node together
	maintenance bool
}

// states returns, for each instance that was ever in a datacenter, the ways in which an agent may see it.
func (w *World) states(dc string, in view) (all [][]state) {
	for key, i := range w.instances {
		node, up, nodeMaintenance := Host{Datacenter: Home, Address: ExternalAddress}, []bool{true}, []bool{false}
		if h := w.hosts[key.node]; h != nil {
			node, up, nodeMaintenance = h.Host, h.up.possible(in), h.maintenance.possible(in)
		}
		if node.Datacenter != dc {
			continue
		}
		statuses, maintenance := slices.Clone(i.status.possible(in)), slices.Clone(i.maintenance.possible(in))
		if !slices.Contains(up, true) {
			statuses = nil
		}
		if slices.Contains(up, false) {
			statuses = append(statuses, Critical)
		}
		if !slices.Contains(nodeMaintenance, false) {
			maintenance = nil
		}
		if slices.Contains(nodeMaintenance, true) {
			maintenance = append(maintenance, true)
		}
		var ways []state
		for _, d := range i.definition.possible(in) {
			for _, s := range statuses {
				for _, m := range maintenance {
					ways = append(ways, state{d, node, s, m})
				}
			}
		}
		all = append(all, ways)
	}
	return all
}

// record returns the record of an instance for a question, whatever its health, or "".
func (s state) record(q Question) string {
	if s.Definition == nil || s.Service != q.Service || s.maintenance ||
		q.Tag != "" && !slices.Contains(s.Tags, q.Tag) || q.Admin && s.AdminPort == 0 {
		return ""
	}
	address, port, weight := cmp.Or(s.Address, s.node.Address), s.Port, s.Weight
	if q.Admin {
		port = s.AdminPort
	}
	if s.status == Warning {
		weight = 1
	}
	switch {
	case q.Type == "SRV":
		return fmt.Sprint(s.Priority, " ", weight, " ", port, " ", address)
	case netip.MustParseAddr(address).Is4() == (q.Type == "A"):
		return address
	}
	return ""
}

// Expect returns what an agent may answer.
func (w *World) Expect(agent string, q Question) Expectation {
	return w.expect(w.viewOf(agent, q.Datacenter), w.hosts[agent].Settings, w.guards[q.Service], q)
}

// ExpectInZone returns what a server's zone transfer may hold. It has no limit and no preference.
func (w *World) ExpectInZone(server string, q Question) Expectation {
	return w.expect(w.viewOf(server, q.Datacenter), Settings{OnlyPassing: w.hosts[server].OnlyPassing}, w.guards[q.Service], q)
}

// ExpectHealthy returns the instances that a current catalog of the home datacenter calls healthy, as "PORT ADDRESS".
func (w *World) ExpectHealthy(service string) Expectation {
	e := w.expect(current, Settings{}, "", Question{Datacenter: Home, Service: service, Type: "SRV"})
	for _, records := range [][]string{e.Must, e.May} {
		for i, r := range records {
			records[i] = strings.SplitN(r, " ", 3)[2]
		}
	}
	return Expectation{Must: e.Must, May: e.May}
}

// viewOf returns how old an agent's copy of a datacenter may be.
func (w *World) viewOf(agent, dc string) view {
	h := w.hosts[agent]
	if !h.current || dc != h.Datacenter && !w.allCurrent() {
		return stale
	}
	return current
}

// allCurrent reports whether every running agent is current. A copy of another datacenter passes through several.
func (w *World) allCurrent() bool {
	for _, h := range w.hosts {
		if !h.started.IsZero() && !h.current {
			return false
		}
	}
	return true
}

// MayFail reports whether an agent may lack a copy of a datacenter, and answer SERVFAIL.
func (w *World) MayFail(agent, dc string) bool { return w.viewOf(agent, dc) == stale }

func (w *World) expect(in view, at Settings, guard Guard, q Question) Expectation {
	instances := w.states(q.Datacenter, in)
	healthy := func(s state) bool { return s.status == Passing || s.status == Warning && !at.OnlyPassing }
	serves := func(s state) bool {
		return s.Definition != nil && s.Service == q.Service && !s.maintenance && s.status != Critical
	}
	// An instance must be answered if surely says so in all its states, and may be if possibly does in one.
	surely, possibly := healthy, healthy
	anyState := func(state) bool { return true }
	switch guard {
	case Brake:
		possibly = anyState
	case AnswerAll:
		if !oneAlways(instances, serves) {
			possibly = anyState
		}
		if !oneSometimes(instances, serves) {
			surely = anyState
		}
	}
	if q.Type != "SRV" {
		// An address is left out if an instance with a better priority is in, whatever its family.
		better := func(s, standBy state) bool {
			return s.record(Question{Service: q.Service, Tag: q.Tag, Admin: q.Admin, Type: "SRV"}) != "" && standBy.Definition != nil && s.Priority < standBy.Priority
		}
		sure, possible := surely, possibly
		surely = func(standBy state) bool {
			return sure(standBy) && !oneSometimes(instances, func(s state) bool { return better(s, standBy) && possible(s) })
		}
		possibly = func(standBy state) bool {
			return possible(standBy) && !oneAlways(instances, func(s state) bool { return better(s, standBy) && sure(s) })
		}
	}
	if at.PreferLocal {
		// An instance is left out if a nearer one with the same priority is passing. All zones are in one region.
		distance := func(s state) int { return map[string]int{at.Zone: -1, "": 1}[cmp.Or(s.Zone, s.node.Zone)] }
		nearer := func(s, far state) bool {
			return s.record(q) != "" && distance(s) < distance(far) && s.Priority == far.Priority
		}
		sure, possible, guarded := surely, possibly, guard != ""
		surely = func(far state) bool {
			return sure(far) && !oneSometimes(instances, func(s state) bool { return nearer(s, far) && (s.status == Passing || guarded) })
		}
		possibly = func(far state) bool {
			return possible(far) && !oneAlways(instances, func(s state) bool { return nearer(s, far) && s.status == Passing })
		}
	}
	must, may, ttls := map[string]bool{}, map[string]bool{}, map[int]bool{}
	for _, ways := range instances {
		first := ways[0].record(q)
		if first != "" && always(ways, func(s state) bool { return s.record(q) == first && surely(s) }) {
			must[first] = true
		}
		for _, s := range ways {
			if r := s.record(q); r != "" && possibly(s) {
				may[r] = true
			}
			if s.Definition != nil && s.Service == q.Service {
				ttls[s.TTL] = true
			}
		}
	}
	e := Expectation{Must: slices.Sorted(maps.Keys(must)), May: slices.Sorted(maps.Keys(may)), TTLs: slices.Sorted(maps.Keys(ttls))}
	if q.Type != "SRV" {
		e.Limit = at.Limit
	}
	return e
}

func always(ways []state, holds func(state) bool) bool {
	return !slices.ContainsFunc(ways, func(s state) bool { return !holds(s) })
}

func oneAlways(instances [][]state, holds func(state) bool) bool {
	return slices.ContainsFunc(instances, func(ways []state) bool { return always(ways, holds) })
}

func oneSometimes(instances [][]state, holds func(state) bool) bool {
	return slices.ContainsFunc(instances, func(ways []state) bool { return slices.ContainsFunc(ways, holds) })
}

// ExpectRecords returns what an agent of the home datacenter may answer for each configured or dynamic record.
func (w *World) ExpectRecords(agent string) map[string]Expectation {
	out := map[string]Expectation{"www.consul.": oneOf([]string{w.hosts[agent].Record})}
	for name, f := range w.records {
		out[name] = oneOf(f.possible(w.viewOf(agent, Home)))
	}
	return out
}

// oneOf expects one of the addresses, where "" stands for none.
func oneOf(addresses []string) Expectation {
	e := Expectation{May: slices.DeleteFunc(slices.Sorted(slices.Values(addresses)), func(a string) bool { return a == "" })}
	if len(addresses) == 1 {
		e.Must = e.May
	}
	return e
}
