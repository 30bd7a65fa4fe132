package model

import (
	"cmp"
	"net/netip"
)

// This file has the rules that leave a healthy instance out for its address or its weight.

// onOthersLoopback reports whether an instance is at a loopback address of another host than the one that answers.
func (s state) onOthersLoopback(at Settings, dc string) bool {
	ip, _ := netip.ParseAddr(s.Address) // it may have none
	isOwn := dc == at.asker.Datacenter && s.node.Name == at.asker.Node
	return ip.IsLoopback() && !isOwn
}

// yieldLoopback leaves out the instances on the loopback of other hosts, if the name has another healthy one.
func yieldLoopback(at Settings, q Question, instances [][]state, surely, possibly func(state) bool) (_, _ func(state) bool) {
	if at.inZone || q.Kind == InstanceName {
		return surely, possibly
	}

	yields := func(s state) bool { return s.onOthersLoopback(at, q.Datacenter) }
	mayHaveOther := oneSometimes(instances, func(s state) bool { return possibly(s) && !yields(s) })
	hasOther := oneAlways(instances, func(s state) bool { return surely(s) && !yields(s) && !s.critical() })
	if q.Kind == AllName { // the other may be in another datacenter
		mayHaveOther = true
	}

	return func(s state) bool { return surely(s) && !(yields(s) && mayHaveOther) },
		func(s state) bool { return possibly(s) && !(yields(s) && hasOther) }
}

// weight returns the weight of an instance for its status.
func (s state) weight() int {
	if s.status == Warning || s.warns {
		return 1
	}
	return s.Weight
}

// mayBeLight returns a function that reports whether an instance's address may be missing from some answers, because
// another instance has five times its weight. With anyWeight, a slow start may have lowered any weight.
func mayBeLight(at Settings, q Question, instances [][]state, possibly func(state) bool, anyWeight bool) func(state) bool {
	hasAddresses := q.Type == "A" || q.Type == "AAAA"
	if !hasAddresses || at.Limit > 0 || at.inZone {
		return func(state) bool { return false }
	}

	address := func(s state) string { return cmp.Or(s.Address, s.node.Address) }
	return func(s state) bool {
		return oneSometimes(instances, func(other state) bool {
			isRival := possibly(other) && other.record(q) != "" && address(other) != address(s)
			return isRival && (anyWeight || other.weight() >= 5*s.weight())
		})
	}
}
