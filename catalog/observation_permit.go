package catalog

import "muster/catalog/acl"

// observedServices asks for read on every service that an observer's verdict can take out of DNS. The node identity of an agent
// grants that. Abstaining and withdrawing need nothing, so an observer without the permission can say so.
func (p permit) observedServices(c *Observe) error {
	k := p.check(c.Node, c.CheckID)
	if k == nil || c.Withdraw || c.Status == "" {
		return nil
	}
	for i := range p.instances.rows(byID, instancesOn(k.Node)) {
		if k.ServiceID != "" && k.ServiceID != i.ID {
			continue
		}
		if err := p.Require(acl.Service, acl.Read, i.Name); err != nil {
			return err
		}
	}
	return nil
}
