package catalog

import (
	"errors"

	"muster/catalog/acl"
)

// Rules compare names of nodes and services as the state does, without regard to case. So a requested name stands for the stored one.

// register asks for the node if the command adds or changes it, and for every service that it writes to: the one that is named, and
// the one that an ID belongs to so far.
func (p permit) register(c *Register) error {
	nodes := []string{c.Node.Name} // whose rows the command may replace
	if old := p.node(c.Node.Name); old == nil || !c.SkipNodeUpdate && c.changes(old) {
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

// changes reports whether the command writes to a node that is there.
func (c *Register) changes(old *Node) bool {
	n := c.Node
	n.Name = old.Name
	if n.ID == "" {
		n.ID = old.ID
	}
	return !n.sameAs(old)
}

// formerNode returns the node that the command renames, or nil.
func (p permit) formerNode(c *Register) *Node {
	if c.Node.ID == "" {
		return nil
	}
	if n := p.nodeByUUID(c.Node.ID); n != nil && !EqualFold(n.Name, c.Node.Name) {
		return n
	}
	return nil
}

// replace asks for the owners of the rows on a node that have IDs of the command, and for those that its checks are to have.
func (p permit) replace(c *Register, node string) error {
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
			return nil // its service was asked for
		}
		return p.owner(node, k.ServiceID)
	})
}

// owner asks for the service of an instance, or with no ID for the node. The node also stands for an instance that is not there, so
// that a refusal does not tell whether it is.
func (p permit) owner(node, serviceID string) error {
	if i := p.instance(node, serviceID); i != nil {
		return p.write(acl.Service, i.Name)
	}
	return p.write(acl.Node, node)
}

// checkOn asks for the owner of a stored check.
func (p permit) checkOn(node, id string) error {
	if k := p.check(node, id); k != nil {
		return p.owner(node, k.ServiceID)
	}
	return p.write(acl.Node, node)
}

// setStatus asks for the owner of the check. The node's token may also report results, so that a service whose token is gone still
// leaves DNS when it fails. That does not extend to maintenance, nor to a status that observers decide.
func (p permit) setStatus(c *SetStatus) error {
	err := p.checkOn(c.Node, c.CheckID)
	if k := p.check(c.Node, c.CheckID); err != nil && k != nil && !k.IsMaintenance() && k.Definition == nil && p.write(acl.Node, c.Node) == nil {
		return nil
	}
	return err
}

// deregister asks for the node, or for the service of an instance. Removing only a check puts its instance back into DNS, so that
// always asks for the check's owner.
func (p permit) deregister(c *Deregister) error {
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
	if lacks, is := errors.AsType[*acl.PermissionError](err); is && !p.Decide(lacks.Resource, lacks.Name).Allows(acl.Read) {
		return onNode // the other one would tell whose ID it is
	}
	return err
}

// observe asks for the node of the observer, in whose name the command speaks. What an agent says of its own node is a status like
// any other, so the permission on the check is enough.
func (p permit) observe(c *Observe) error {
	err := p.write(acl.Node, c.Observer)
	switch own := EqualFold(c.Observer, c.Node); {
	case err == nil && !own:
		return p.observedServices(c)
	case err != nil && own && p.checkOn(c.Node, c.CheckID) == nil:
		return nil
	}
	return err
}
