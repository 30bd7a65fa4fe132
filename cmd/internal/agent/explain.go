package agent

import (
	"fmt"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi"
	"muster/dns/resolve"
	"muster/dns/update"
)

// explainer is an agent as one who explains its DNS answers over HTTP.
type explainer Agent

// Explain implements httpapi.Explainer. A name without a dot is short for a service of ours.
func (x *explainer) Explain(name, qtype string, tcp bool) (api.Explanation, error) {
	cfg := x.cfg.Load()
	if !strings.Contains(name, ".") {
		name += ".service." + cfg.DNS.Domain
	}
	q, err := resolve.NewQuestion(name, qtype, !tcp)
	if err != nil {
		return api.Explanation{}, err
	}
	e := x.dns.Explain(q)
	a := &e.Answer
	out := api.Explanation{
		Name: q.Name, Type: q.TypeName(), TCP: tcp, Rcode: a.RcodeName(),
		Answer: resolve.ZoneText(a.Answer), Authority: resolve.ZoneText(a.Ns), Additional: resolve.ZoneText(a.Extra),
		Reason: a.Reason.String(), ErrorCode: int(a.Reason.Code()), Stale: a.Stale,
		Names:     make([]api.ExplainedName, len(e.Steps)),
		Recursors: append([]string{}, e.Recursors...),
		Message:   api.ExplainedMessage(e.Message),
		Agent: api.ExplainedAgent{
			Node: cfg.NodeName, Datacenter: cfg.Datacenter, Version: x.opts.Version,
			CopyOf: a.Copy.Datacenter, Ready: e.Ready, Index: e.Index, Age: e.Age.String(),
		},
	}
	for i, s := range e.Steps {
		out.Names[i] = x.name(s)
	}
	return out, nil
}

func (x *explainer) name(s *resolve.Step) api.ExplainedName {
	out := api.ExplainedName{
		Name: s.Name, Zone: s.Zone, ReadAs: s.Reading.String(),
		Form: s.Form, Service: s.Service, Tag: s.Tag, Node: s.Node, Query: s.Query, Address: s.Address, Datacenter: s.Datacenter,
		TTL: make([]api.ExplainedTTL, len(s.TTLs)), Kept: s.Cut.Kept, Of: s.Cut.Of,
		Near: s.Preference.From, LocalKept: s.Preference.Kept, LocalOf: s.Preference.Of, LocalWithin: s.Preference.Within,
		Considered: make([]api.ExplainedInstance, len(s.Considered)),
	}
	if s.Brake != nil {
		out.Brake = httpapi.ShapeBrake(s.Brake)
	}
	for _, r := range s.Written.Records {
		out.Written = append(out.Written, httpapi.ShapeDNSRecord(r, update.Text))
	}
	out.HiddenBy = s.Written.HiddenBy
	for _, r := range x.syncer.Refusals() {
		if s.Service != "" && catalog.EqualFold(r.Service, s.Service) {
			out.Refused = append(out.Refused, fmt.Sprintf("this agent cannot register instance %q: %s", r.ServiceID, r.Reason))
		}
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
	return out
}

func (x *explainer) considered(c *resolve.Considered) api.ExplainedInstance {
	out := api.ExplainedInstance{
		Node: c.Node.Name, Tags: []string{}, Addresses: append([]string{}, c.Addresses...),
		Status: string(c.Status), In: c.Verdict.In(), Verdict: c.Verdict.Code(), Why: c.Verdict.String(),
		Checks: make([]api.ExplainedCheck, len(c.Checks)),
	}
	switch {
	case c.Kept != resolve.NotKept:
		out.Guard, out.GuardWhy = c.Kept.Code(), c.Kept.String()
	case c.Ramp > 0:
		out.Guard, out.GuardWhy = "slow-start", fmt.Sprintf("came back lately, has %d %% of its weight", c.Ramp)
	}
	if i := c.Instance; i != nil {
		out.ID, out.Service, out.Port, out.Source = i.ID, i.Name, i.Port, (*Agent)(x).sourceOf(i)
		out.Tags = append(out.Tags, i.Tags...)
		out.URLs = urlAddresses(i)
		where := (&catalog.Entry{Node: c.Node, Instance: i}).Locality()
		out.Region, out.Zone = where.Region, where.Zone
	}
	if c.RTT != nil {
		out.RTT = c.RTT.String()
	}
	if c.Weighed {
		out.Weight = &c.Weight
	}
	for i, check := range c.Checks {
		out.Checks[i] = x.check(check, c.Against(check))
	}
	return out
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

// check adds to a check of this agent its newest output, since when it has its
// status and how it came to it; to one that it observes for others, the last two as it sees them. Of all
// others nobody here knows: the catalog's rows carry indexes, no times.
func (x *explainer) check(c *catalog.Check, against bool) api.ExplainedCheck {
	out := api.ExplainedCheck{
		CheckID: c.ID, Name: c.Name, Type: c.Type, Status: string(c.Status), OfNode: c.ServiceID == "", Against: against,
		Output: c.Output, Notes: c.Notes, ModifyIndex: c.ModifyIndex,
		Observers: httpapi.ShapeObservers(x.state.Snapshot(), c),
	}
	own := catalog.EqualFold(c.Node, x.cfg.Load().NodeName)
	now, ok := x.observer.Standing(c)
	if own {
		now, ok = registrar{agent: (*Agent)(x)}.Standing(c.ID)
	}
	if !ok {
		return out
	}
	out.Transitions = httpapi.ShapeTransitions(now.Transitions)
	out.Listener, out.ListenerWhy = string(now.Listener), now.Listener.Describe()
	// A verdict that is still on its way to the catalog, or is not that of most observers, is not the one answered from.
	if now.Status == c.Status {
		out.Since, out.OrBefore = &now.Since, now.OrBefore
		if own {
			out.Output = now.Output
		}
	}
	return out
}
