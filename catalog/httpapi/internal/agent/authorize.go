package agent

import (
	"cmp"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
)

// Requests are authorized against the agent's own registrations, which are newer than the catalog.

// requester authorizes a change, and returns the requester for whom the store authorizes it again when it makes the
// change.
//
// The permission that a request needs depends on who owns an ID, and the owner can change while the request waits for
// the disk. For example, a token for shop registers the unused ID db just when the database does. If only the first
// verdict counted, shop would replace the database's instance. The first verdict is still needed, because it keeps
// callers without permission out of the queue for the disk.
func requester(r *endpoint.Request, authorize func() error) (*command.Requester, error) {
	by := &command.Requester{Author: r.Author()}
	if r.Caller().Authorizer == nil {
		return by, nil
	}

	if err := authorize(); err != nil {
		return nil, err
	}
	if !r.ReportOnly() { // in report-only mode, a second verdict would only report the same denial again
		by.Authorize = authorize
	}
	return by, nil
}

// instanceWriter returns the requester for a change of an instance, or of the node if the ID is empty.
func (h *handlers) instanceWriter(r *endpoint.Request, id string) (*command.Requester, error) {
	return requester(r, func() error { return h.authorizeInstanceWrite(r, id) })
}

// checkWriter returns the requester for a change of a check.
func (h *handlers) checkWriter(r *endpoint.Request, id string) (*command.Requester, error) {
	return requester(r, func() error { return h.authorizeCheckWrite(r, id) })
}

// authorizeInstanceWrite authorizes a change of an instance, or of the node if the ID is empty. For an unknown instance
// it returns NotFound to every caller, because clients deregister twice and expect 404.
func (h *handlers) authorizeInstanceWrite(r *endpoint.Request, id string) error {
	if id == "" {
		return r.Authorize(acl.Node, acl.Write, h.Node)
	}

	i := h.Registrations.Instance(id)
	if i == nil {
		return catalog.ErrUnknownService(id)
	}
	return r.Authorize(acl.Service, acl.Write, i.Name)
}

// authorizeCheckWrite is like authorizeInstanceWrite, for a check.
func (h *handlers) authorizeCheckWrite(r *endpoint.Request, id string) error {
	c := h.Registrations.Check(id)
	if c == nil {
		return catalog.ErrUnknownCheck(id)
	}
	return r.Enforce(checkAccess(r, acl.Write, c))
}

// unlessUnknown drops the error for an unknown ID, which a registration is free to take.
func unlessUnknown(err error) error {
	if catalog.CodeOf(err) == catalog.NotFound {
		return nil
	}
	return err
}

// authorizeRegisterService requires write access to the new name, to the name that the ID has now, and to the owners of
// all checks that the registration replaces.
func (h *handlers) authorizeRegisterService(r *endpoint.Request, def catalog.ServiceDefinition, replaceChecks bool) error {
	if err := r.Authorize(acl.Service, acl.Write, def.Name); err != nil {
		return err
	}

	def = def.Normalize()
	if err := unlessUnknown(h.authorizeInstanceWrite(r, def.ID)); err != nil {
		return err
	}

	rules := def.Instance().TagRules
	if old := h.Registrations.Instance(def.ID); def.KeepsTagRules(old, replaceChecks) {
		rules = old.TagRules
	}
	for _, rule := range rules { // the tag reveals who holds the lock
		if rule.Lock == "" {
			continue
		}
		if err := r.Enforce(cmp.Or(r.Check(acl.Key, acl.Read, rule.Lock), r.Check(acl.Session, acl.Read, h.Node))); err != nil {
			return err
		}
	}

	for i := range def.Checks {
		if err := unlessUnknown(h.authorizeCheckWrite(r, def.Checks[i].ID)); err != nil {
			return err
		}
	}
	return nil
}

// authorizeRegisterCheck requires write access to both the new and the current owner of the check.
func (h *handlers) authorizeRegisterCheck(r *endpoint.Request, def catalog.CheckDefinition) error {
	id := def.Normalize().ID

	err := h.authorizeInstanceWrite(r, def.ServiceID)
	if catalog.CodeOf(err) == catalog.NotFound {
		return catalog.ErrNoServiceForCheck(def.ServiceID, id)
	}
	if err != nil {
		return err
	}

	return unlessUnknown(h.authorizeCheckWrite(r, id))
}

// checkInstanceRead returns an error if the caller may not read an instance of this agent.
func checkInstanceRead(r *endpoint.Request, i *catalog.Instance) error {
	return r.Check(acl.Service, acl.Read, i.Name)
}

// checkAccess returns an error if the caller lacks the level on the check's service, or on its node for a node check.
func checkAccess(r *endpoint.Request, level acl.Level, c *catalog.Check) error {
	if c.ServiceID == "" {
		return r.Check(acl.Node, level, c.Node)
	}
	return r.Check(acl.Service, level, c.ServiceName)
}

func checkCheckRead(r *endpoint.Request, c *catalog.Check) error { return checkAccess(r, acl.Read, c) }

func readableInstances(r *endpoint.Request, all []*catalog.Instance) []*catalog.Instance {
	return endpoint.Readable(r, all, func(i *catalog.Instance) error { return checkInstanceRead(r, i) })
}

func readableChecks(r *endpoint.Request, all []*catalog.Check) []*catalog.Check {
	return endpoint.Readable(r, all, func(c *catalog.Check) error { return checkCheckRead(r, c) })
}
