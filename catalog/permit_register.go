package catalog

import (
	"errors"

	"muster/catalog/acl"
)

// ACL rules and the state both ignore case in node and service names. So a requested name stands for the stored one.

// register requires write on the node if the command adds or changes it. It also requires write on the named service,
// and on the service that currently owns the ID.
func (p authorizer) register(c *Register) error {
	nodes := []string{c.Node.Name} // nodes whose rows the command may replace
	if old := p.node(c.Node.Name); old == nil || !c.SkipNodeUpdate && changesNode(c, old) {
		if former := p.formerNode(c); former != nil { // its rows move to the new name first
			nodes = append(nodes, former.Name)
		}
		if err := each(nodes, func(name string) error { return p.write(acl.Node, name) }); err != nil {
			return err
		}
	}
	if i := c.Instance; i != nil {
		if err := p.write(acl.Service, i.Name); err != nil {
			return err
		}
	}
	return each(nodes, func(node string) error { return p.replace(c, node) })
}

// changesNode reports whether a registration modifies an existing node.
func changesNode(c *Register, old *Node) bool {
	n := c.Node
	n.Name = old.Name
	if n.ID == "" {
		n.ID = old.ID
	}
	return !n.SameAs(old)
}

// formerNode returns the node that the command renames, or nil.
func (p authorizer) formerNode(c *Register) *Node {
	if c.Node.ID == "" {
		return nil
	}
	if n := p.nodeByUUID(c.Node.ID); n != nil && !EqualFold(n.Name, c.Node.Name) {
		return n
	}
	return nil
}

// replace requires write on the current owners of the command's IDs on a node, and on the new owners of its checks.
func (p authorizer) replace(c *Register, node string) error {
	if c.Instance != nil {
		if old := p.instance(node, c.Instance.ID); old != nil {
			if err := p.write(acl.Service, old.Name); err != nil {
				return err
			}
		}
	}
	return each(c.Checks, func(k *Check) error {
		if old := p.check(node, k.ID); old != nil {
			if err := p.owner(node, old.ServiceID); err != nil {
				return err
			}
		}
		if c.Instance != nil && k.ServiceID == c.Instance.ID {
			return nil // its service is already checked
		}
		return p.owner(node, k.ServiceID)
	})
}

// owner requires write on an instance's service, or on the node if serviceID is empty. A missing instance also falls
// back to the node, so a denial does not reveal whether it exists.
func (p authorizer) owner(node, serviceID string) error {
	if i := p.instance(node, serviceID); i != nil {
		return p.write(acl.Service, i.Name)
	}
	return p.write(acl.Node, node)
}

// checkOn requires write on the owner of a stored check.
func (p authorizer) checkOn(node, id string) error {
	if k := p.check(node, id); k != nil {
		return p.owner(node, k.ServiceID)
	}
	return p.write(acl.Node, node)
}

// setStatus requires write on the check's owner. The node's token may also report results, so that a failing service
// leaves DNS even after its token is revoked. That excludes maintenance, and checks with remote observers.
func (p authorizer) setStatus(c *SetStatus) error {
	err := p.checkOn(c.Node, c.CheckID)
	if k := p.check(c.Node, c.CheckID); err != nil && k != nil && !k.IsMaintenance() && k.Definition == nil && p.write(acl.Node, c.Node) == nil {
		return nil
	}
	return err
}

// deregister requires write on the node, or on the instance's service. Removing only a check returns its instance to
// DNS, so that always requires write on the check's owner.
func (p authorizer) deregister(c *Deregister) error {
	onNode := p.write(acl.Node, c.Node)
	var err error
	switch {
	case c.ServiceID != "" && onNode != nil:
		err = p.owner(c.Node, c.ServiceID)
	case c.ServiceID != "" || c.CheckID == "":
		return onNode
	default:
		err = p.checkOn(c.Node, c.CheckID)
	}
	if onNode == nil {
		if err != nil && p.older != nil && p.older(c.Node) {
			return nil
		}
		return err
	}
	if denial, is := errors.AsType[*acl.PermissionError](err); is && !p.Decide(denial.Resource, denial.Name).Allows(acl.Read) {
		return onNode // err would reveal which service owns the ID
	}
	return err
}

// observe requires write on the observer's node. An agent's report about its own node is an ordinary status, so write
// on the check's owner is also enough.
func (p authorizer) observe(c *Observe) error {
	err := p.write(acl.Node, c.Observer)
	switch own := EqualFold(c.Observer, c.Node); {
	case err == nil && !own:
		return p.observedServices(c)
	case err != nil && own && p.checkOn(c.Node, c.CheckID) == nil:
		return nil
	}
	return err
}
