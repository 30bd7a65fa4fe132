package health

import "muster/catalog"

// Census counts the instances of a service.
type Census struct {
	Passing, Warning, Critical, Maintenance int
	// InDNS counts those that an answer for the service's name may hold. It includes critical ones that a guard keeps.
	InDNS int
	// Failing counts those that are out by their own status, apart from maintenance.
	Failing int
	// Late counts those among Passing and Warning that are late, in DNS or not.
	Late int
}

// Count takes the census of a service. Its arguments are those of [Survey].
func Count(instances []Group, braked bool, settings Settings) (c Census) {
	service := Survey(instances, braked, settings)
	for _, i := range instances {
		if i.Evidence == Removed {
			continue
		}
		if service.Decide(i.Instance).In() {
			c.InDNS += i.Count
		}
		if i.Late() {
			c.Late += i.Count
		}
		status := i.reportedStatus()
		switch status {
		case catalog.Passing:
			c.Passing += i.Count
		case catalog.Warning:
			c.Warning += i.Count
		case catalog.Maintenance:
			c.Maintenance += i.Count
		default:
			c.Critical += i.Count
		}
		if status != catalog.Maintenance && !settings.accepts(status) {
			c.Failing += i.Count
		}
	}
	return c
}

// reportedStatus is the status without gossip's opinion. To an agent that is cut off, all other hosts look dead.
func (i Instance) reportedStatus() catalog.Status {
	switch {
	case i.Evidence != HostDown || i.Status == catalog.Maintenance:
		return i.Status
	case i.Warns:
		return catalog.Warning
	}
	return catalog.Passing
}

// Healthy counts the instances that are in by their own status.
func (c Census) Healthy() int { return c.Passing + c.Warning + c.Critical - c.Failing }

// Status is Critical if all instances fail, Warning if more than half do, and otherwise Passing. Instances in
// maintenance do not count.
func (c Census) Status() catalog.Status {
	onDuty := c.Passing + c.Warning + c.Critical
	switch {
	case c.Failing > 0 && c.Failing == onDuty:
		return catalog.Critical
	case 2*c.Failing > onDuty:
		return catalog.Warning
	}
	return catalog.Passing
}
