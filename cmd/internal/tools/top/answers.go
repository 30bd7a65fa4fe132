package top

import (
	"context"
	"errors"
	"net/http"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
)

// answer is what the agent's DNS adds to the statuses of a service. The zero value adds nothing.
type answer struct {
	lost   int                  // instances that pass or warn, and are out
	kept   int                  // those that fail, and are in
	remote int                  // those that are out because they are on the loopback of other hosts, which is no failure
	vacant bool                 // an exclusive tag has no healthy holder
	remark string               // the most important exception, in words
	notes  map[*instance]string // the exceptions of its instances
}

// dnsExceptions returns nil if the agent is too old, its DNS is off, or its configuration blocks the route.
func dnsExceptions(ctx context.Context, agent Agent) (*api.DNSExceptions, error) {
	all, err := agent.DNSExceptions(ctx)

	refusal, refused := errors.AsType[*client.Error](err)
	if refused && (refusal.Status == http.StatusNotFound || refusal.Status == http.StatusForbidden) {
		return nil, nil
	}
	return all, err
}

// exceptions returns those of the shown sample, or nil.
func (m *Model) exceptions() *api.DNSExceptions {
	if m.shown == nil {
		return nil
	}
	return m.shown.Exceptions
}

// setAnswers replaces the answers of all services. all may be nil.
func (c *cluster) setAnswers(all *api.DNSExceptions) {
	for _, s := range c.services {
		s.answer = answer{}
		if all != nil && all.Failure != "" {
			s.answer = answer{lost: s.count[passing] + s.count[warning], remark: all.Failure}
		}
	}
	if all == nil {
		return
	}

	for _, x := range all.Instances {
		if n := c.nodes[fold(x.Node)]; n != nil && n.instances[x.ID] != nil {
			i := n.instances[x.ID]
			i.service.answer.add(i, x)
		}
	}

	for _, x := range all.Tags {
		if s := c.services[fold(x.Service)]; s != nil {
			s.answer.remark = x.Why
			s.answer.vacant = s.answer.vacant || x.Vacant
		}
	}
}

func (a *answer) add(i *instance, x api.InstanceException) {
	if x.OnLoopback {
		a.remote++
		return
	}

	note := "out: " + x.Why
	if x.InDNS {
		note = "in: " + x.Why
	}

	healthy := i.level <= warning
	switch {
	case healthy && !x.InDNS:
		a.lost++
	case !healthy && x.InDNS:
		a.kept++
	}

	if a.notes == nil {
		a.notes = map[*instance]string{}
		a.remark = x.Why
	}
	a.notes[i] = note
}

// explanation returns the remark, or else a harmless reason why fewer instances are in DNS than pass.
func (a *answer) explanation() string {
	if a.remark == "" && a.remote > 0 {
		return "some are on the loopback of other hosts"
	}
	return a.remark
}

// inDNS counts the instances that an answer for the service may hold.
func (s *service) inDNS() int {
	if catalog.ValidServiceName(s.name) != nil {
		return 0
	}
	return s.count[passing] + s.count[warning] - s.answer.lost - s.answer.remote + s.answer.kept
}

// harm returns the share of the instances that fail or are out of DNS. A service without its primary counts as down.
func (s *service) harm() float64 {
	if s.answer.vacant {
		return 1
	}
	return s.share(s.count[critical] + s.answer.lost)
}

// concern returns an instance's level, but at least a warning if DNS makes an exception of it.
func (i *instance) concern() level {
	if i.service.answer.notes[i] != "" {
		return max(i.level, warning)
	}
	return i.level
}

// withRemark returns a name as a cell, with a remark if there is one.
func withRemark(name, remark string) string {
	if remark != "" {
		name += " (" + remark + ")"
	}
	return terminal.OneLine(name)
}
