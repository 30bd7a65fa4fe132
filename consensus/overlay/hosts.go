package overlay

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

const (
	// refuteTime is how long a member has to refute a death that gossip found by itself.
	refuteTime = 2 * time.Second
	// isolatedAfter is the silence after which this agent considers itself cut off. It usually gets two packets a second.
	isolatedAfter = 3 * time.Second
	// trustTime is how long gossip is not believed after this agent was cut off. It still lists live members as dead.
	trustTime = 3 * time.Second
)

// deadHosts holds the hosts that gossip considers dead and the copy does not. It is empty while the copy is current.
type deadHosts struct {
	gossip Gossip
	own    *owndelay.Meter

	changed  <-chan struct{} // closed when the members have changed
	snap     *state.Snapshot // of the last update
	gone     map[string]*deadHost
	alive    int       // members, as of the last update with a stale copy
	cutOffAt time.Time // when this agent last seemed cut off from the other members
}

type deadHost struct {
	gossip.Member
	rows       <-chan struct{} // closed when the rows of its node may have changed
	exclusions []state.Exclusion
	believed   bool // its exclusions apply
}

// update reports whether the exclusions have changed. There are none if this agent seems to be the one that is cut off.
func (d *deadHosts) update(snap *state.Snapshot, stale bool, now time.Time) (changed bool) {
	if !stale {
		changed = len(d.gone) > 0
		d.changed, d.gone = nil, nil
		return changed
	}
	if closed(d.changed) || d.snap == nil || snap.Version() != d.snap.Version() {
		changed = d.read(snap)
	}
	dead := 0
	for _, h := range d.gone {
		if h.Status == gossip.Failed && !h.Server { // a stale copy already means that servers are missing
			dead++
		}
	}
	if dead > d.alive || d.gossip.Silence() >= isolatedAfter {
		d.cutOffAt = now
	}
	for _, h := range d.gone {
		believed := now.Sub(d.cutOffAt) >= trustTime && !d.mayRefute(h, now)
		changed = changed || believed != h.believed
		h.believed = believed
	}
	return changed
}

// mayRefute reports whether a host still has time to deny its death. A starved agent reads the denial late, so only its
// running time counts.
func (d *deadHosts) mayRefute(h *deadHost, now time.Time) bool {
	if h.Status != gossip.Failed || h.Declared {
		return false
	}
	return d.own.RanWithin(now.Sub(h.Since)) < refuteTime
}

// read lists the hosts again. It reports whether one that was believed dead has changed or returned.
func (d *deadHosts) read(snap *state.Snapshot) (changed bool) {
	d.changed, d.snap = d.gossip.Changed(), snap
	before := d.gone
	var absent []gossip.Member
	absent, d.alive = d.gossip.Absent()
	d.gone = map[string]*deadHost{}
	for _, m := range absent {
		h := before[m.Name]
		if h == nil || h.ID != m.ID || h.Status != m.Status || closed(h.rows) {
			if h = newDeadHost(snap, m); h == nil {
				continue
			}
		}
		h.Member, d.gone[m.Name] = m, h
	}
	for name, h := range before {
		changed = changed || h.believed && d.gone[name] != h
	}
	return changed
}

// newDeadHost returns nil if the copy has nothing to take out for a member.
func newDeadHost(snap *state.Snapshot, m gossip.Member) *deadHost {
	health := snap.Check(m.Name, catalog.SerfHealth)
	if health == nil || health.Status == catalog.Critical || !owns(snap, m.Name, m.ID) || m.Remembered {
		return nil
	}
	h := &deadHost{rows: snap.NodeIndex(m.Name).Changed}
	for _, e := range snap.EntriesOf(snap.InstancesOn(m.Name)) {
		if i := e.Instance; e.Status().Healthy() {
			h.exclusions = append(h.exclusions, state.Exclusion{
				Node: i.Node, ID: i.ID, Kind: state.HostDown,
				Evidence: "Gossip lists its node as " + string(m.Status) + ", and the catalog here is not current.",
			})
		}
	}
	return h
}

// exclusions leaves out the instances that are out already.
func (d *deadHosts) exclusions(known []state.Exclusion) (list []state.Exclusion) {
	for _, h := range d.gone {
		if h.believed {
			list = append(list, h.exclusions...)
		}
	}
	if len(list) == 0 {
		return nil
	}
	out := map[state.RowRef]bool{}
	for _, x := range known {
		if x.Kind != state.Untagged {
			out[state.RowRef{Node: x.Node, ServiceID: x.ID}] = true
		}
	}
	return slices.DeleteFunc(list, func(x state.Exclusion) bool { return out[state.RowRef{Node: x.Node, ServiceID: x.ID}] })
}
