package catalog

import "muster/catalog/acl"

// observedServices requires read on every service that an observer's result can remove from DNS. An agent's node
// identity grants that. Abstaining and withdrawing need nothing, so an observer without the permission can say so.
func (p authorizer) observedServices(c *Observe) error {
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
