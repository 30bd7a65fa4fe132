package model

// MinOthers returns what `muster drain -min-others 1` may do with an instance of a current agent. It drains one that is out
// of DNS, or whose service has another healthy instance.
func (w *World) MinOthers(label, service, id string) (mayDrain, mayRefuse bool) {
	h := w.hosts[label]
	instances := w.states(h.Datacenter, service, current)

	healthy := func(s state) bool { return s.healthy(h.OnlyPassing) }
	isOwn := func(s state) bool { return s.Definition != nil && s.ID == id && s.node.Name == h.Node }
	surely, possibly := yieldToBetter(instances, healthy, healthy)

	surelyIn := oneAlways(instances, func(s state) bool { return isOwn(s) && surely(s) })
	possiblyIn := oneSometimes(instances, func(s state) bool { return isOwn(s) && !s.maintenance }) // a guard may keep it
	surelyOther := oneAlways(instances, func(s state) bool { return !isOwn(s) && surely(s) })
	possiblyOther := oneSometimes(instances, func(s state) bool { return !isOwn(s) && possibly(s) })

	mayDrain = possiblyOther || !surelyIn
	mayRefuse = possiblyIn && !surelyOther
	return mayDrain, mayRefuse
}
