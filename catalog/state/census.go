package state

import (
	"slices"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/internal/packed"
	"muster/catalog/tags"
)

// Census is the health of all services.
type Census struct {
	Services []ServiceCensus // sorted by name
	// EndlessMaintenance names the nodes whose maintenance has no end, sorted.
	EndlessMaintenance []string
}

// ServiceCensus counts the instances of one service.
type ServiceCensus struct {
	Service string // in lower case, because DNS takes all spellings together
	health.Census
	// EndlessMaintenance counts the instances that have maintenance of their own without an end. Holds do not count.
	EndlessMaintenance int
	// Troubled is false if every instance passes, is sound, and has an agent that reports.
	Troubled bool
}

// Census counts the instances of all services. It ignores ACLs.
//
// Every scrape of a server calls it. So it reads each check and each instance once, and unpacks few of them.
func (s *Snapshot) Census() Census {
	s = s.withAllExclusions()

	hosts, endless := tablesOf(s).troubledHosts()
	out := Census{EndlessMaintenance: endless}
	settings := health.Settings{OnlyPassing: s.OnlyPassing()}
	var service ServiceCensus
	var groups []health.Group
	var checks []*catalog.Check
	finishService := func() {
		if slices.ContainsFunc(groups, func(g health.Group) bool { return g.Late() }) {
			groups = tablesOf(s).groupsOf(service.Service) // the rule for late instances reads the priorities of all
		}
		if len(groups) > 0 {
			service.Census = health.Count(groups, tablesOf(s).brake(service.Service).Holds(), settings)
			out.Services = append(out.Services, service)
		}
	}
	for row := range tablesOf(s).instances.packed.rows(instancesByService, nil) {
		keys := row.Read()
		node, id, name := keys.Text(), keys.Text(), keys.Text()
		if name != service.Service && !catalog.EqualFold(name, service.Service) {
			finishService()
			service, groups = ServiceCensus{Service: catalog.Fold(name)}, groups[:0]
		}
		checks = checks[:0]
		if host := hosts[catalog.Fold(node)]; host != nil {
			checks = append(append(checks, host.ofNode...), host.ofInstance[id]...)
		}
		is := health.Of(nil, checks, nil)
		if is.Status == catalog.Critical && packed.IsGuarded(row) { // guards keep only critical instances
			is = health.Of(packed.UnpackInstance(row), checks, tablesOf(s).transition(node, id))
		}
		groups = addToGroups(groups, is)
		service.Troubled = service.Troubled || len(checks) > 0
		if slices.ContainsFunc(checks, isEndlessForInstance) {
			service.EndlessMaintenance++
		}
	}
	finishService()
	return out
}

// RoleCensus says whether an exclusive tag has a healthy holder.
type RoleCensus struct {
	tags.Role
	Occupancy tags.Occupancy
}

// RoleCensus returns all exclusive tags, sorted. It ignores ACLs.
func (s *Snapshot) RoleCensus() []RoleCensus {
	s = s.withAllExclusions()

	t := tablesOf(s)
	settings := health.Settings{OnlyPassing: s.OnlyPassing()}

	var roles []tags.Role
	for i := range t.instances.rows(instancesWithTagRules, nil) {
		roles = tags.AppendRoles(roles, i.Name, i.TagRules)
	}

	var out []RoleCensus
	var candidates []tags.Candidate
	service := ""
	for _, role := range tags.Distinct(roles) {
		if role.Service != service { // a service with shards has many roles
			service = role.Service
			candidates = t.candidatesOf(service)
		}
		out = append(out, RoleCensus{role, tags.OccupancyOf(role.Tag, candidates, settings)})
	}
	return out
}

func (t *tables) candidatesOf(service string) (all []tags.Candidate) {
	for i := range t.instances.rows(instancesByService, instancesOf(service)) {
		all = append(all, tags.Candidate{Instance: i, Health: t.healthOf(i)})
	}
	return all
}

// troubledHost holds the checks on a node that set an instance apart from one without checks.
type troubledHost struct {
	ofNode     []*catalog.Check
	ofInstance map[string][]*catalog.Check // by the instance's ID
}

// troubledHosts returns the nodes that have such checks, by their folded names. It also lists the nodes whose maintenance
// has no end. The checks of instances have only the fields that [packed.UnpackHealth] sets.
func (t *tables) troubledHosts() (hosts map[string]*troubledHost, endless []string) {
	hosts = map[string]*troubledHost{}
	var c catalog.Check
	for row := range t.checks.packed.all() {
		if packed.IsPlainlyPassing(row) {
			continue
		}
		packed.UnpackHealth(row, &c)
		if health.Of(nil, []*catalog.Check{&c}, nil) == (health.Instance{Status: catalog.Passing}) {
			continue
		}
		node := row.Key(packed.CheckNode)
		host := hosts[catalog.Fold(node)]
		if host == nil {
			host = &troubledHost{ofInstance: map[string][]*catalog.Check{}}
			hosts[catalog.Fold(node)] = host
		}
		if c.ServiceID != "" {
			host.ofInstance[c.ServiceID] = append(host.ofInstance[c.ServiceID], new(c))
		} else if host.ofNode == nil {
			host.ofNode = t.decidingChecks(node, "") // and not all, because each instance reads them
		}
		if c.ID == catalog.NodeMaintenance && c.IsEndlessMaintenance() {
			endless = append(endless, node)
		}
	}
	return hosts, endless
}

func isEndlessForInstance(c *catalog.Check) bool {
	return c.ServiceID != "" && !health.FromOverlay(c) && c.IsEndlessMaintenance()
}

func addToGroups(groups []health.Group, is health.Instance) []health.Group {
	for n := range groups {
		if groups[n].Instance == is {
			groups[n].Count++
			return groups
		}
	}
	return append(groups, health.Group{Instance: is, Count: 1})
}
