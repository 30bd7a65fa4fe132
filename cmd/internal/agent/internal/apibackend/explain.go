package apibackend

import (
	"fmt"
	"slices"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/health"
	"muster/catalog/httpapi"
	"muster/catalog/httpapi/convert"
	"muster/catalog/local"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/configfiles"
	"muster/dns/resolve"
	"muster/dns/server"
	"muster/dns/update"
	"muster/probes"
	"muster/probes/remote"
)

// Explainer implements httpapi.Explainer: it explains this agent's DNS answers.
type Explainer struct {
	Version       string
	Node          *cluster.Node
	DNS           *server.Server
	Store         *local.Store
	Syncer        *local.Syncer
	Observer      *remote.Observer
	Probes        *probes.Runner
	Registrations httpapi.Registrations
	Sources       *Sources
	Files         *configfiles.Status
}

// Explain implements httpapi.Explainer. It takes the short names of [resolve.ExpandName].
func (x *Explainer) Explain(name, qtype string, tcp bool) (api.Explanation, error) {
	cfg := x.Node.Config()
	q, err := resolve.NewQuestion(resolve.ExpandName(name, qtype, cfg.DNS.Domain), qtype, !tcp)
	if err != nil {
		return api.Explanation{}, err
	}

	e := x.DNS.Explain(q)
	if e.Err != nil {
		return api.Explanation{}, e.Err
	}

	ans := &e.Answer
	out := api.Explanation{
		Name: q.Name, Type: q.TypeName(), TCP: tcp, Rcode: ans.RcodeName(),
		Answer: resolve.ZoneText(ans.Answer), Authority: resolve.ZoneText(ans.Ns), Additional: resolve.ZoneText(ans.Extra),
		Reason: ans.Reason.String(), ErrorCode: int(ans.Reason.Code()), Stale: ans.Stale,
		Names:   make([]api.ExplainedName, len(e.Steps)),
		Message: api.ExplainedMessage(e.Message),
		Agent: api.ExplainedAgent{
			Node: cfg.NodeName, Datacenter: cfg.Datacenter, Version: x.Version,
			CopyOf: ans.Copy.Datacenter, Ready: e.Ready, Index: e.Index, Age: e.Age.String(),
			Files: x.Files.Summary(),
		},
	}
	out.Forwarding, out.Recursors = forwarding(x.DNS.ExplainForwarding(&e))
	out.NoRecursorFor = x.DNS.NoRecursorFor(&e)
	for i, s := range e.Steps {
		out.Names[i] = x.name(s)
	}
	return out, nil
}

func (x *Explainer) name(s *resolve.Step) api.ExplainedName {
	out := api.ExplainedName{
		Name: s.Name, Zone: s.Zone, ReadAs: s.Reading.String(),
		Form: s.Form, Service: s.Service, Tag: s.Tag, Node: s.Node, Query: s.Query, Address: s.Address, Datacenter: s.Datacenter,
		TTL: make([]api.ExplainedTTL, len(s.TTLs)), Kept: s.Cut.Kept, Of: s.Cut.Of,
		Near: s.Preference.From, LocalKept: s.Preference.Kept, LocalOf: s.Preference.Of, LocalWithin: s.Preference.Within,
		Considered: make([]api.ExplainedInstance, len(s.Considered)),
	}
	if s.Brake != nil {
		out.Brake = convert.Brake(s.Brake)
	}
	for _, r := range s.Written.Records {
		out.Written = append(out.Written, convert.DNSRecord(r, update.Text))
	}
	out.HiddenBy = s.Written.HiddenBy
	explainCopies(x.Sources.External.Copies(x.Node.State.Snapshot()), x.Node.Config().Datacenter, s, &out)
	out.Problems = x.Sources.problemsOf(s.Service)
	for _, r := range x.Syncer.Refusals() {
		if s.Service != "" && catalog.EqualFold(r.Service, s.Service) {
			out.Refused = append(out.Refused, fmt.Sprintf("this agent cannot register instance %q: %s", r.ServiceID, r.Reason))
		}
	}
	for _, dc := range s.Standings {
		out.Datacenters = append(out.Datacenters, api.ExplainedDatacenter{Name: dc.Name, Status: standingText(dc)})
	}
	if s.Withheld != nil {
		out.Withheld = s.Withheld.String()
	}
	for i, ttl := range s.TTLs {
		out.TTL[i] = api.ExplainedTTL(ttl)
	}
	for i, c := range s.Considered {
		out.Considered[i] = x.considered(c)
	}
	x.explainTagRules(s, &out)
	x.explainStrayChecks(&out)
	return out
}

func standingText(dc resolve.Standing) string {
	switch {
	case dc.Status == catalog.FailoverStopped:
		return "in maintenance"
	case dc.Missing:
		return "not loaded"
	case dc.Status == catalog.FailoverLost && dc.Presumed:
		return "presumed current"
	case dc.Status == catalog.FailoverLost:
		return "out of reach"
	}
	return "current"
}

func (x *Explainer) considered(c *resolve.Considered) api.ExplainedInstance {
	out := api.ExplainedInstance{
		Node: c.Node.Name, Datacenter: c.Datacenter, Tags: []string{}, Addresses: append([]string{}, c.Addresses...),
		Status: string(c.Status), In: c.Verdict.In(), Verdict: c.Verdict.Code(), Why: describeVerdict(c),
		Checks: make([]api.ExplainedCheck, len(c.Checks)), Late: c.Late, OutOfReach: c.OutOfReach, Light: c.Light,
	}
	switch {
	case c.Health == health.Deregistered:
		out.Status = api.StatusDeregistered
	case c.Health.Kept():
		out.Guard, out.GuardWhy = string(c.Health), c.Health.Describe()
	case c.Ramp > 0:
		out.Guard, out.GuardWhy = "slow-start", fmt.Sprintf("came back lately, has %d %% of its weight", c.Ramp)
	}
	if i := c.Instance; i != nil {
		out.ID, out.Service, out.Port, out.Source = i.ID, i.Name, i.Port, x.Sources.Of(i)
		out.Tags = append(out.Tags, i.Tags...)
		out.URLs = urlAddresses(i)
		out.PrivatePort = privatePort(x.Node.State.Snapshot(), c.Node, i)
		where := (&catalog.Entry{Node: c.Node, Instance: i}).Locality()
		out.Region, out.Zone = where.Region, where.Zone
		if catalog.EqualFold(c.Node.Name, x.Node.Config().NodeName) { // also if it is out: a check with only a path fails for that
			out.LoopbackOnly = unreachableAt(x.Probes, c.Node, i)
		}
	}
	if c.RTT != nil {
		out.RTT = c.RTT.String()
	}
	if c.Weighed {
		out.Weight = &c.Weight
	}
	for i, check := range c.Checks {
		out.Checks[i] = x.check(check, c.Against(check))
		if why := hostFailure(check); why != "" && c.Health == health.Critical {
			out.Why = why
		}
	}
	return out
}

// describeVerdict says why an instance is in an answer, or why it is not.
func describeVerdict(c *resolve.Considered) string {
	switch {
	case c.Light != nil:
		return fmt.Sprintf("has a small weight, so it is in only %.2g %% of the answers", 100**c.Light)
	case c.OutOfReach && c.Verdict.In():
		return "this agent cannot reach its host, but no others can take its place"
	case c.Late && c.Verdict.In():
		return health.DescribeLateness(c.Checks) + ", but too few others are known to do better"
	case c.Verdict.Code() == string(health.Overdue):
		return health.DescribeLateness(c.Checks) + ", and enough others can take over"
	case c.Verdict == resolve.Unwanted && slices.ContainsFunc(c.Checks, (*catalog.Check).MarksLostTag):
		return c.Verdict.String() + "; if the query excludes the lost tag, the instance stays out until the catalog has the change"
	}
	return c.Verdict.String()
}

// hostFailure returns the reason if a check fails an instance because of its agent, or else "".
func hostFailure(c *catalog.Check) string {
	switch is := health.NodeCondition(c); {
	case is == health.Dead || c.Condition == health.HostDown:
		return "its host or its agent is down, or cut off"
	case is == health.Unsynced:
		return "its agent is back, and has not reported yet"
	}
	return ""
}

// urlAddresses returns the address and the tagged addresses of an instance that are URLs, sorted.
func urlAddresses(i *catalog.Instance) []string {
	all := []string{i.Address}
	for _, tagged := range i.TaggedAddresses {
		all = append(all, tagged.Address)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(a string) bool { return !catalog.IsURL(a) })
}

// check describes a check. For a check of this node it adds the latest output, the time of the last status change, and
// the transitions. For a check that this agent observes it adds the last two. For other checks they are unknown,
// because catalog rows have indexes but no times.
func (x *Explainer) check(c *catalog.Check, against bool) api.ExplainedCheck {
	out := api.ExplainedCheck{
		CheckID: c.ID, Name: c.Name, Type: c.Type, Status: string(c.Status), OfNode: c.ServiceID == "", Against: against,
		Output: c.Output, Notes: c.Notes, ModifyIndex: c.ModifyIndex,
		Observers: convert.Observers(x.Node.State.Snapshot(), c),
	}
	out.Uncommitted = health.FromOverlay(c)
	out.Late = health.IsLate(c)
	out.LateCause = string(health.CauseOfLate(c))
	out.DrainOver = c.Condition == health.DrainOver
	if found, is := x.Observer.Unobserved(x.Node.State.Snapshot(), c); is {
		out.Unobserved = new(unobservedCheck(found))
	}

	own := catalog.EqualFold(c.Node, x.Node.Config().NodeName)
	now, ok := x.Observer.CheckState(c)
	if own {
		now, ok = x.Registrations.CheckState(c.ID)
	}
	if !ok || out.Uncommitted {
		return out
	}
	out.Awaited = now.Awaited
	out.Unprobed = convert.Unprobed(now.Unprobed)
	out.Transitions = convert.Transitions(now.Transitions)
	out.Listener, out.ListenerWhy = string(now.Listener), now.Listener.Describe()
	// The local result may differ from the catalog: it may not be committed yet, or most observers may disagree. DNS
	// answers from the catalog.
	if now.Status == c.Status {
		out.Since, out.OrBefore = &now.Since, now.OrBefore
		if own {
			out.Output = now.Output
		}
	}
	return out
}
