package model

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Expect returns what an agent may answer.
func (w *World) Expect(agent string, q Question) Expectation {
	return w.expect(agent, w.hosts[agent].Settings, q)
}

// ExpectInZone returns what a server's zone transfer may hold. It has no limit and no preference.
func (w *World) ExpectInZone(server string, q Question) Expectation {
	at := w.hosts[server].Settings
	at.Limit, at.PreferLocal = 0, false
	at.PreferReachable = false
	at.inZone = true
	return w.expect(server, at, q)
}

func (w *World) expect(agent string, at Settings, q Question) (e Expectation) {
	at.asker.Node = w.hosts[agent].Node
	at.asker.Datacenter = w.hosts[agent].Datacenter

	in := w.viewOf(agent, q.Datacenter)
	if (q.Kind == ServersName || q.Kind == NameServersName) && !w.Calm() {
		in = stale // without servers, an agent keeps the last instances of a name, whatever was promised
	}
	switch q.Kind {
	case QueryName:
		return w.runQuery(agent, q.Subject, func(dc string, in view, query *Query) Expectation {
			at.OnlyPassing, at.PreferLocal = query.OnlyPassing, false
			e := w.expectInstances(in, at, Question{Kind: QueryName, Datacenter: dc, Subject: query.Service, Type: q.Type}, query.Tags)
			if query.TTL > 0 {
				e.TTLs = []int{query.TTL}
			}
			return e
		})
	case AllName, NearestName:
		return w.expectAcross(agent, at, q)
	case NodeName:
		return w.expectNode(in, q)
	case AddressName:
		e.add(ofType(q.Subject, q.Type))
		e.Exists = true
	case InstanceName:
		at.PreferLocal = false
		e = w.expectInstances(in, at, q, nil)
		e.TTLs = nil
	case ListName:
		for _, ways := range w.states(q.Datacenter, "", in) {
			e.add(each(ways, func(s state) string {
				return when(s.Definition != nil, "_"+cmp.Or(s.Definition, serverInstance).Service)
			})...)
		}
	case NameServersName: // the agent chooses among the servers
		for _, ways := range w.states(q.Datacenter, serverInstance.Service, in) {
			e.add(append(each(ways, func(s state) string { return s.node.Address }), "")...)
		}
		e.Exists = in != stale
	case ZoneName:
		e.add("ns.consul.")
	case ParentName:
		e.Exists = true
	case MeshName:
		e.Absent = true
	case ReverseName:
		return w.expectPointers(in, at, q)
	case OwnName:
		if q.Subject == "www" {
			e.add(at.Record)
		} else if q.Datacenter == Home {
			e.add(entry(w.records, q.Name()).possible(in)...)
		}
	default:
		return w.expectInstances(in, at, q, strings.FieldsFunc(q.Tags, func(r rune) bool { return r == '.' }))
	}
	return e
}

// ofType returns an address if it is a record of the type, otherwise "".
func ofType(address, qtype string) string {
	ip, _ := netip.ParseAddr(address) // a node may have none
	return when(qtype == "A" && ip.Is4() || qtype == "AAAA" && ip.Is6(), address)
}

func (w *World) expectNode(in view, q Question) (e Expectation) {
	e.Absent = true
	for _, n := range w.nodes {
		if n.datacenter != q.Datacenter {
			continue
		}
		rows := n.row.possible(in)
		named := each(rows, func(row NodeRow) string { return when(row.Name == q.Subject, row.Name) })
		e.Exists, e.Absent = e.Exists || !slices.Contains(named, ""), e.Absent && !slices.Contains(named, q.Subject)
		e.add(each(rows, func(row NodeRow) string {
			switch {
			case row.Name != q.Subject:
				return ""
			case q.Type == "TXT":
				return when(row.Rack != "", "rack="+row.Rack)
			}
			return ofType(row.Address, q.Type)
		})...)
	}
	return e
}

// expectPointers expects the nodes with an address, or else the services that have a healthy instance with it as its own.
func (w *World) expectPointers(in view, at Settings, q Question) (e Expectation) {
	zone := q.Datacenter + ".consul."
	var surelyNode, possiblyNode bool
	for _, n := range w.nodes {
		names := each(n.row.possible(in), func(row NodeRow) string {
			return when(n.datacenter == q.Datacenter && row.Address == q.Subject, row.Name+".node."+zone)
		})
		e.add(names...)
		surelyNode = surelyNode || !slices.Contains(names, "")
		possiblyNode = possiblyNode || slices.ContainsFunc(names, func(name string) bool { return name != "" })
	}
	if surelyNode {
		return e
	}

	for _, ways := range w.states(q.Datacenter, "", in) {
		names := each(ways, func(s state) string {
			if !s.healthy(at.OnlyPassing) || s.Address != q.Subject {
				return ""
			}
			return s.Service + ".service." + zone
		})
		if possiblyNode {
			names = append(names, "")
		}
		e.add(names...)
	}
	return e
}

// runQuery expects of a prepared query what expect does in the datacenter that has a healthy instance.
func (w *World) runQuery(agent, name string, expect func(dc string, in view, q *Query) Expectation) Expectation {
	own := w.hosts[agent].Datacenter
	other := map[string]string{Home: Remote, Remote: Home}[own]
	in, there := w.viewOf(agent, own), w.viewOf(agent, other)
	var cases []Expectation
	for _, q := range entry(w.queries[own], name).possible(in) {
		if q == nil {
			cases = append(cases, Expectation{})
			continue
		}
		instances := w.states(own, q.Service, in)
		found := func(s state) bool { return s.healthy(q.OnlyPassing) && s.hasTags(q.Tags) }
		_, mayKeep := w.kept(own, q.Service, in, instances)
		mayExclude, mayInclude := own == Home && w.noFailover.may(in, true), own != Home || w.noFailover.may(in, false)
		if !q.Failover || mayExclude || mayKeep || oneSometimes(instances, found) || !w.Calm() || there == stale {
			cases = append(cases, expect(own, in, q))
		}
		if q.Failover && mayInclude && !oneAlways(instances, found) {
			cases = append(cases, expect(other, there, q))
		}
	}
	return either(cases)
}

func (s state) healthy(onlyPassing bool) bool {
	return s.Definition != nil && !s.maintenance && (s.status == Passing || s.status == Warning && !onlyPassing)
}

// hasTags reports whether a registered instance has all tags, but none of those that start with "!".
func (s state) hasTags(tags []string) bool {
	return !slices.ContainsFunc(tags, func(tag string) bool {
		tag, excluded := strings.CutPrefix(tag, "!")
		return slices.Contains(s.Tags, tag) == excluded
	})
}

// record returns the record of a selected instance, or "".
func (s state) record(q Question) string {
	address, port := cmp.Or(s.Address, s.node.Address), s.Port
	if q.Kind == PortName {
		port = s.AdminPort
	}
	switch q.Type {
	case "SRV":
		return fmt.Sprint(s.Priority, " ", s.weight(), " ", port, " ", address)
	case "PTR":
		return s.ID + `\.` + s.node.Name
	}
	return ofType(address, q.Type)
}

// expectInstances expects the instances of a service with some tags.
func (w *World) expectInstances(in view, at Settings, q Question, tags []string) (e Expectation) {
	instances := w.states(q.Datacenter, q.Subject, in)
	selected := func(s state) bool {
		return s.Definition != nil && !s.maintenance && s.hasTags(tags) && (q.Kind != PortName || s.AdminPort > 0) &&
			(q.Kind != InstanceName || s.record(Question{Type: "PTR"}) == q.Instance)
	}
	// An instance must be answered if surely says so in all its states, and may be if possibly does in one.
	keeps, mayKeep := w.kept(q.Datacenter, q.Subject, in, instances)
	surely := func(s state) bool { return selected(s) && (s.healthy(at.OnlyPassing) || keeps && s.critical()) }
	possibly := func(s state) bool { return selected(s) && (s.healthy(at.OnlyPassing) || mayKeep && s.critical()) }
	e.Exists, e.Absent = oneAlways(instances, surely), q.Kind == ServiceName && !oneSometimes(instances, possibly)
	e.Exists = e.Exists || (in != stale && w.staysFilled(q))

	// The rules for yielding empty no name, and also apply to an instance that a guard keeps.
	inByStatus := surely
	surely = func(s state) bool { return inByStatus(s) && !s.mayYield }
	surely, possibly = yieldToBetter(instances, surely, possibly)
	e.TTLs = ttlsOf(instances, surely, possibly)
	surely, possibly = yieldLoopback(at, q, instances, surely, possibly)

	// yield leaves an instance out if one that precedes it is in, and counts.
	yield := func(precedes func(a, b state) bool, counts, mayCount func(state) bool) {
		sure, possible := surely, possibly
		surely = func(b state) bool {
			return sure(b) && !oneSometimes(instances, func(a state) bool { return possible(a) && mayCount(a) && precedes(a, b) })
		}
		possibly = func(b state) bool {
			return possible(b) && !oneAlways(instances, func(a state) bool { return sure(a) && counts(a) && precedes(a, b) })
		}
	}
	if q.Type == "A" || q.Type == "AAAA" { // the best priority counts, whatever the family of its addresses
		yield(func(a, b state) bool { return a.Priority < b.Priority }, selected, selected)
		e.Limit = at.Limit
	}
	if at.PreferReachable { // after the priorities, because it causes no failover
		healthy := surely
		surely = func(s state) bool { return healthy(s) && !s.outOfReach }
	}
	if at.PreferLocal && q.Type != "PTR" { // all zones are in one region
		distance := func(s state) int { return map[string]int{at.Zone: -1, "": 1}[cmp.Or(s.Zone, s.node.Zone)] }
		passing := func(s state) bool { return s.status == Passing }
		yield(func(a, b state) bool {
			return a.record(q) != "" && distance(a) < distance(b) && a.Priority == b.Priority
		},
			passing, func(s state) bool { return passing(s) || mayKeep })
	}

	e.AnyWeight = w.guardOf(q.Subject) == SlowStart && (in == stale || !w.quietFor(q.Datacenter, SlowStartTime))
	isLight := mayBeLight(at, q, instances, possibly, e.AnyWeight)
	heavy := func(s state) bool { return surely(s) && !isLight(s) }
	e.Drawn = oneSometimes(instances, func(s state) bool { return possibly(s) && isLight(s) })

	for _, ways := range instances {
		var records []string
		for _, s := range ways {
			if possibly(s) {
				records = append(records, s.record(q))
			}
		}
		if !always(ways, heavy) {
			records = append(records, "")
		}
		e.add(records...)
	}
	return e
}

// ttlsOf returns the possible TTLs of an answer, which has the lowest of its instances.
func ttlsOf(instances [][]state, surely, possibly func(state) bool) (ttls []int) {
	for _, s := range slices.Concat(instances...) {
		if possibly(s) && !slices.Contains(ttls, s.TTL) && !oneAlways(instances, func(o state) bool { return surely(o) && o.TTL < s.TTL }) {
			ttls = append(ttls, s.TTL)
		}
	}
	return ttls
}

// ExpectHealthy returns the instances that a current catalog of Home calls healthy, as "PORT ADDRESS".
func (w *World) ExpectHealthy(service string) (e Expectation) {
	for _, ways := range w.states(Home, service, current) {
		e.add(each(ways, func(s state) string {
			if !s.healthy(false) {
				return ""
			}
			return fmt.Sprint(s.Port, " ", cmp.Or(s.Address, s.node.Address))
		})...)
	}
	return e
}
