package catalog

import (
	"net/netip"
	"slices"
	"strings"
)

// QuerySource supplies the instances for a prepared query.
type QuerySource interface {
	// Entries returns a service's instances in a datacenter, where "" is the local one. It fails with NotFound for an
	// unknown datacenter. Any other error means that the instances are unknown.
	Entries(dc, service string) ([]Entry, error)
	// Datacenters returns the known datacenters, nearest first. The list may include the local one.
	Datacenters() []string
	// FailoverStatus reports whether to fail over to a remote datacenter.
	FailoverStatus(dc string) FailoverStatus
}

// FailoverStatus says whether prepared queries fail over to a datacenter.
type FailoverStatus int

// The failover statuses.
const (
	FailoverOK      FailoverStatus = iota
	FailoverLost                   // the copy of its catalog is too old, so it is the last resort
	FailoverStopped                // an operator excluded it
)

// QueryAnswer is the result of a prepared query.
type QueryAnswer struct {
	Datacenter string // where the instances are; "" is the local datacenter
	Service    string // the service that they belong to
	Failovers  int    // how many other targets were tried
	Found      []Entry
	// Seen holds all instances at the target that the answer is about, including Found.
	Seen []Entry
	// Unknown is set if nothing was found and a target could not be queried. An empty result is then not certain.
	Unknown error
}

// Run finds the instances for a rendered query. It tries the local datacenter, then each failover target, and lost
// datacenters last. It reads only from source. healthy judges an instance; package health has it.
func (q *PreparedQuery) Run(home string, source QuerySource, healthy func(*Entry) bool) QueryAnswer {
	a := QueryAnswer{Service: q.Service.Service}
	try := func(target QueryTarget) (found bool) {
		entries, err := source.Entries(target.Datacenter, target.Service)
		if CodeOf(err) == NotFound {
			return false
		}
		if target != (QueryTarget{"", q.Service.Service}) {
			a.Failovers++
		}
		if err != nil {
			a.Unknown = err
			return false
		}
		a.Datacenter, a.Service, a.Seen = target.Datacenter, target.Service, entries
		for i := range entries {
			if e := &entries[i]; q.Service.Matches(e) && healthy(e) {
				a.Found = append(a.Found, *e)
			}
		}
		return len(a.Found) > 0
	}
	if try(QueryTarget{"", q.Service.Service}) {
		return a // before the other datacenters are read, so that a cached answer does not depend on them
	}
	local := a.Seen
	for i, target := range slices.Concat(q.Service.targets(home, source)) {
		if i > 0 && try(target) {
			a.Unknown = nil
			return a
		}
	}
	a.Datacenter, a.Service, a.Seen = "", q.Service.Service, local // the local instances best explain an empty answer
	return a
}

// targets lists the targets in order, each once and the local one first. Targets in lost datacenters are listed
// separately and do not count toward NearestN.
func (s *ServiceQuery) targets(home string, source QuerySource) (fit, lost []QueryTarget) {
	fit = []QueryTarget{{"", s.Service}}
	add := func(dc, service string) (to *[]QueryTarget) {
		if service == "" {
			service = s.Service
		}
		to = &fit
		if EqualFold(dc, home) {
			dc = ""
		}
		if dc != "" {
			switch source.FailoverStatus(dc) {
			case FailoverStopped:
				return nil
			case FailoverLost:
				to = &lost
			}
		}
		same := func(o QueryTarget) bool { return EqualFold(o.Datacenter, dc) && EqualFold(o.Service, service) }
		if slices.ContainsFunc(*to, same) {
			return nil
		}
		*to = append(*to, QueryTarget{dc, service})
		return to
	}
	if n := s.Failover.NearestN; n > 0 {
		for _, dc := range source.Datacenters() {
			if n > 0 && add(dc, "") == &fit {
				n--
			}
		}
	}
	for _, dc := range s.Failover.Datacenters {
		if dc != "" {
			add(dc, "")
		}
	}
	for _, t := range s.Failover.Targets {
		add(t.Datacenter, t.Service)
	}
	return fit, lost
}

// Matches reports whether an instance has the query's tags and meta, regardless of its health.
func (s *ServiceQuery) Matches(e *Entry) bool {
	for _, tag := range s.Tags {
		unwanted, not := strings.CutPrefix(tag, "!")
		if not && e.hasCommittedTag(unwanted) || !not && !e.Instance.HasTag(tag) {
			return false
		}
	}
	return hasPairs(e.Node.Meta, s.NodeMeta) && hasPairs(e.Instance.Meta, s.ServiceMeta)
}

// hasCommittedTag reports whether the catalog has a tag on an instance, even if an overlay has taken the tag away. The
// loss of a tag must not add the instance to an answer before it is committed, because the same change may have given
// the instance another excluded tag, and gossip does not report that.
func (e *Entry) hasCommittedTag(tag string) bool {
	marksLoss := func(c *Check) bool {
		return c.MarksLostTag() && EqualFold(c.ID, LostTagCheckID(e.Instance.ID, tag))
	}
	return e.Instance.HasTag(tag) || slices.ContainsFunc(e.Checks, marksLoss)
}

func hasPairs(have, want map[string]string) bool {
	for key, value := range want {
		if v, ok := have[key]; !ok || v != value {
			return false
		}
	}
	return true
}

// QueryOrigin identifies who runs a query, for sorting by distance.
type QueryOrigin struct {
	Agent  string     // node of the queried agent
	Client netip.Addr // the client's address; invalid if unknown
}
