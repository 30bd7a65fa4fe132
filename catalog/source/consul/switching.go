package consul

import (
	"maps"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// While muster replaces Consul's agent, a host has no agent at all for some time, and then one whose checks have not all
// run yet. Consul finds the killed agent failed after about five seconds, so a large or busy host would leave the answers
// of both clusters. The sync cannot tell that host from a dead one. So the switch marks the host's node in muster first,
// and the sync then goes by what Consul last knew of each instance, until muster's agent knows better.

// MetaSwitching is the node meta key of that mark. Each attempt has another value.
const MetaSwitching = "muster-switching"

const (
	// SwitchGrace is how long a marked host stays in the answers after Consul has found its agent failed. The host may
	// really have died.
	SwitchGrace = 2 * time.Minute
	// markLifetime ends a mark that an interrupted switch has left behind. The leader measures both times from what it
	// sees, so no two clocks need to agree.
	markLifetime = 10 * time.Minute
)

// switches follows the marked hosts, by folded name.
type switches map[string]*hostSwitch

// hostSwitch is one attempt to replace a host's agent.
type hostSwitch struct {
	node     *catalog.Node // in muster, as last seen with the mark
	isMarked bool
	until    time.Time // zero until the host is seen in the answers
	isOver   bool      // also while until is zero

	best map[endpoint]standing // of the instances that muster's agent has had during the attempt

	// The host's present rows. Each may be nil.
	own, copied *Host // in muster
	inConsul    *Host
}

// update takes in the present rows of both sides.
func (s *switches) update(muster, consul []Host, now time.Time) {
	isMarked := func(h Host) bool { return h.Node.Meta[MetaSwitching] != "" && !h.Node.Copied() }
	if len(*s) == 0 && !slices.ContainsFunc(muster, isMarked) {
		return
	}
	if *s == nil {
		*s = switches{}
	}

	inMuster := byName(muster)
	inConsul := byName(consul)
	for name, h := range inMuster {
		known := (*s)[name]
		if isMarked(*h) && (known == nil || known.node.Meta[MetaSwitching] != h.Node.Meta[MetaSwitching]) {
			(*s)[name] = &hostSwitch{node: h.Node, best: map[endpoint]standing{}}
		}
	}

	for name, sw := range *s {
		sw.inConsul = inConsul[name]
		sw.copied = copyOfNode(muster, name)

		// An agent with leave_on_terminate takes its node along while it restarts, but that does not end the switch.
		sw.own = nil
		if h := inMuster[name]; h != nil && !h.Node.Copied() {
			sw.own = h
			sw.isMarked = isMarked(*h)
		}
		sw.advance(now)
	}

	maps.DeleteFunc(*s, func(_ string, sw *hostSwitch) bool { return sw.isOver && (!sw.isMarked || sw.own == nil) })
}

// copyOfNode returns muster's copy of one of Consul's nodes, whatever it is called now, or nil.
func copyOfNode(hosts []Host, name string) *Host {
	id := catalog.CopyID(name)
	at := slices.IndexFunc(hosts, func(h Host) bool { return catalog.EqualFold(h.Node.ID, id) && h.Node.Copied() })
	if at < 0 {
		return nil
	}
	return &hosts[at]
}

// advance works out when the attempt ends.
func (sw *hostSwitch) advance(now time.Time) {
	consulRuns := sw.inConsul.passes(catalog.SerfHealth)

	// A new leader may find a mark from long ago, which must not bring back copies that have left the answers.
	if sw.until.IsZero() && (consulRuns || sw.copied.passes(catalog.CopiedSerfHealth)) {
		sw.until = now.Add(markLifetime)
	}

	if end := now.Add(SwitchGrace); !consulRuns && end.Before(sw.until) {
		sw.until = end
	}
	sw.isOver = !now.Before(sw.until)
}

// passes reports whether a host, which may be nil, has a check that is not critical.
func (h *Host) passes(checkID string) bool {
	return h != nil && slices.ContainsFunc(h.Checks, func(c *catalog.Check) bool { return c.ID == checkID && c.Status != catalog.Critical })
}

// untilNextEnd returns the time after which the rules change for one of the hosts, or limit if that is shorter.
func (s switches) untilNextEnd(now time.Time, limit time.Duration) time.Duration {
	for _, sw := range s {
		if !sw.isOver {
			limit = min(limit, sw.until.Sub(now))
		}
	}
	return limit
}

// toMuster returns Consul's hosts as they should be copied, and lets d disregard the agents of muster that are restarting.
func (s switches) toMuster(d *Direction, consul []Host) []Host {
	for name, sw := range s {
		if sw.isOver || !sw.isMarked || sw.inConsul == nil {
			continue
		}
		if !sw.own.passes(catalog.SerfHealth) {
			d.disregard(name)
		}

		remaining := sw.notSuperseded()
		if !sw.inConsul.passes(catalog.SerfHealth) {
			consul = withHost(consul, Host{Node: sw.inConsul.Node, Instances: remaining, Checks: withLiveAgent(sw.inConsul.Checks)})
		}
	}
	return consul
}

// notSuperseded returns Consul's instances, without those that muster's agent has found failing or has deregistered. A TTL
// that was expired from the start is no failure, because its program has been reporting to Consul.
func (sw *hostSwitch) notSuperseded() []*catalog.Instance {
	if sw.own == nil {
		return sw.inConsul.Instances
	}

	probed := *sw.own
	probed.Checks = slices.DeleteFunc(slices.Clone(probed.Checks), func(c *catalog.Check) bool {
		return c.ID == catalog.SerfHealth || c.Condition == health.Pending
	})
	d := ToMuster("")
	standings := d.ownEndpoints([]Host{probed})
	for e, is := range standings {
		sw.best[e] = max(sw.best[e], is)
	}

	return slices.DeleteFunc(slices.Clone(sw.inConsul.Instances), func(i *catalog.Instance) bool {
		e := sw.inConsul.endpoint(i)
		return standings[e] == failing || standings[e] < sw.best[e]
	})
}

// toConsul returns muster's hosts as they should be copied, and lets d disregard the agents of Consul that are about to be
// killed. Consul gets its copies beforehand, because it takes seconds to write thousands.
//
// A quick switch ends before Consul has noticed the kill. So Consul's agent is disregarded even when the mark is gone, or
// the copies would be removed, and written again only after the failure.
func (s switches) toConsul(d *Direction, muster []Host) []Host {
	for name, sw := range s {
		if sw.isOver {
			continue
		}

		d.disregard(name)
		if sw.isMarked {
			muster = withHost(muster, sw.asAnswered())
		}
	}
	return muster
}

// asAnswered returns the host with the rows from which muster answers: the copy of an instance while it has one, and
// otherwise its agent's own.
func (sw *hostSwitch) asAnswered() Host {
	out := Host{Node: sw.node}

	fromCopy := map[string]bool{} // by service ID, where "" stands for the node
	if sw.copied != nil && len(sw.copied.Instances) > 0 {
		fromCopy[""] = true
		for _, i := range sw.copied.Instances {
			standIn := *i
			standIn.Meta = maps.Clone(i.Meta)
			delete(standIn.Meta, catalog.MetaCopy) // or it would not be copied again

			out.Instances = append(out.Instances, &standIn)
			fromCopy[i.ID] = true
		}
		out.Checks = slices.Clone(sw.copied.Checks)
	}

	if sw.own != nil {
		for _, i := range sw.own.Instances {
			if !fromCopy[i.ID] {
				out.Instances = append(out.Instances, i)
			}
		}
		for _, c := range sw.own.Checks {
			if !fromCopy[c.ServiceID] {
				out.Checks = append(out.Checks, c)
			}
		}
	}

	out.Checks = withLiveAgent(out.Checks)
	return out
}

// withLiveAgent returns a host's checks with a passing one in place of that of its agent.
func withLiveAgent(checks []*catalog.Check) []*catalog.Check {
	others := slices.DeleteFunc(slices.Clone(checks), func(c *catalog.Check) bool {
		return c.ID == catalog.SerfHealth || c.ID == catalog.CopiedSerfHealth
	})
	return append(others, &catalog.Check{
		ID: catalog.SerfHealth, Name: "Serf Health Status", Status: catalog.Passing,
		Output: "muster is replacing Consul's agent on this host",
	})
}

// withHost returns hosts with h in place of the one that has its name and is no copy.
func withHost(hosts []Host, h Host) []Host {
	others := slices.DeleteFunc(slices.Clone(hosts), func(other Host) bool {
		return !other.Node.Copied() && catalog.EqualFold(other.Node.Name, h.Node.Name)
	})
	return append(others, h)
}
