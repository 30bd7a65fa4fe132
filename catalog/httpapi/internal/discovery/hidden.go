package discovery

import (
	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/httpapi/internal/endpoint"
)

// restoreSend gives a check that was read and is written back its stored send. Replies hide that text, because it may hold
// a password. The check must keep its target, or a writer could have the password sent to an address of its choice.
func restoreSend(r *endpoint.Request, node string, c *catalog.Check) error {
	sent := c.Definition
	if sent == nil || sent.Send != acl.Hidden {
		return nil
	}

	snap, err := r.VisibleSnapshot()
	if err != nil {
		return err
	}

	stored := snap.Check(node, c.ID)
	if stored == nil || !hasSendFor(stored.Definition, sent) {
		return catalog.Errorf(catalog.Invalid,
			"Check.Definition.Send: %s keeps the text only of a check that exists with the same target; write the text itself", acl.Hidden)
	}

	sent.Send = stored.Definition.Send

	return nil
}

func hasSendFor(stored, sent *catalog.CheckDefinition) bool {
	return stored != nil && stored.Send != "" && stored.TCP == sent.TCP && stored.UDP == sent.UDP
}
