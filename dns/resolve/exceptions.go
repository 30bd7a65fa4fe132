package resolve

import (
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/health"
)

// Exception is an instance whose committed status does not tell how DNS treats it.
type Exception struct {
	Instance  *catalog.Instance
	In        bool // an answer for its service may hold it, if only as a stand-by
	Late      bool
	LateCause catalog.LateCause
	// OnLoopback means that it is out only because it is on the loopback of another host.
	OnLoopback bool
	Why        string
}

// Exceptions returns the instances of the local datacenter that are out although they pass or warn, in although they
// fail, or late. If the view gives no answers at all, it returns only the reason.
//
// Lists of all services ask every few seconds. So it unpacks only the services that may have an exception.
func (r *Resolver) Exceptions(v View) (all []Exception, failure *Reason) {
	if !v.Ready {
		return nil, &Reason{Kind: NotReady}
	}
	if v.Age > r.maxAge {
		return nil, &Reason{Kind: TooStale}
	}

	l := &lookup{Resolver: r, view: v, snap: reader{snap: v.Snapshot}, dc: r.cfg.Datacenter}
	distant := l.servicesWithUnusableHosts()
	for _, s := range v.Snapshot.Census().Services {
		if s.Troubled || distant[catalog.Fold(s.Service)] || !v.Access.Unrestricted() {
			all = append(all, l.exceptionsOf(s.Service)...)
		}
	}
	return all, nil
}

// servicesWithUnusableHosts returns the folded names of the services of which a healthy instance may be of no use to
// this agent's callers, because it is on loopback or out of reach.
func (l *lookup) servicesWithUnusableHosts() map[string]bool {
	snap := l.view.Snapshot
	instances := snap.InstancesOnLoopback()
	if l.view.OutOfReach != nil {
		for _, n := range snap.NodesWithAgent() {
			if l.cannotReach(n.Name) {
				instances = append(instances, snap.InstancesOn(n.Name)...)
			}
		}
	}

	names := map[string]bool{}
	for _, i := range instances {
		names[catalog.Fold(i.Name)] = true
	}
	return names
}

// unusable returns the instances that their health would allow in an answer, and that this agent leaves out anyway.
func (l *lookup) unusable(entries []catalog.Entry) map[*catalog.Instance]Verdict {
	out := map[*catalog.Instance]Verdict{}

	healthy := l.candidates(entries, l.tagFilter(entries, ""), new(Tally))
	for _, c := range healthy {
		out[c.Instance] = OthersLoopback
	}
	elsewhere := withoutOthersLoopback(healthy)
	for _, c := range elsewhere {
		out[c.Instance] = OutOfReach
	}
	for _, c := range l.reachableTargets(elsewhere) {
		delete(out, c.Instance)
	}
	return out
}

func (l *lookup) exceptionsOf(name string) (all []Exception) {
	var entries []catalog.Entry
	var facts []health.Group
	for _, e := range l.view.Snapshot.Entries(name) {
		if !l.view.Access.canRead(acl.Service, name) || !l.view.Access.canRead(acl.Node, e.Node.Name) {
			all = append(all, Exception{Instance: e.Instance, Why: "the token for DNS may not read it"})
			continue
		}

		is := health.Of(e.Instance, e.Checks, l.snap.Transition(e.Instance))
		entries = append(entries, e)
		facts = append(facts, health.Group{Instance: is, Count: 1})
	}

	service := l.surveyHealth(entries, facts, health.Settings{OnlyPassing: l.cfg.OnlyPassing})
	unusable := l.unusable(entries)
	for n, e := range entries {
		verdict := service.Decide(facts[n].Instance)
		x := Exception{Instance: e.Instance, In: verdict.In(), Late: facts[n].Late()}
		if x.Late {
			x.LateCause = health.WorstCause(e.Checks)
		}

		x.Why = whyExceptional(e.Checks, x.Late, verdict)
		if reason, isOut := unusable[e.Instance]; isOut {
			x.In = false
			x.OnLoopback = reason == OthersLoopback && x.Why == ""
			x.Why = reason.String()
		}
		if x.Why != "" {
			all = append(all, x)
		}
	}
	return all
}

// whyExceptional returns "" if the committed checks of an instance explain its verdict.
func whyExceptional(checks []*catalog.Check, late bool, verdict health.Verdict) string {
	switch {
	case verdict.Kept(), verdict == health.NotPassing, verdict == health.NotReporting:
		return verdict.Describe()
	case late:
		return health.DescribeLateness(checks)
	}

	failing := slices.DeleteFunc(slices.Clone(checks), func(c *catalog.Check) bool { return c.Status.Healthy() })
	isCommitted := func(c *catalog.Check) bool { return !health.FromOverlay(c) }
	if len(failing) == 0 || slices.ContainsFunc(failing, isCommitted) {
		return ""
	}

	if failing[0].Condition == health.HostDown {
		return "gossip considers its host dead"
	}
	return verdict.Describe() + ", which the catalog does not have yet"
}
