package endpoint

import (
	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
)

// ShowCheck converts a check of this datacenter for the caller.
//
// The definition of an observed or external check may hold an API key or a password. Nearly every token may read
// services, so only a caller who may write the check's node or service gets these secrets. Such callers need them:
// Terraform compares the check with the one that it wrote, and consul-esm probes it.
func (r *Request) ShowCheck(c *catalog.Check) *api.HealthCheck {
	if c.Definition == nil || r.mayWriteOwnerOf(c) {
		return convert.WholeCheck(c)
	}
	return convert.Check(c)
}

// ShareNodeChecks returns a function like show that converts each check of a node only once, for a list in which all
// the node's instances repeat it.
func ShareNodeChecks(show func(*catalog.Check) *api.HealthCheck) func(*catalog.Check) *api.HealthCheck {
	shown := map[*catalog.Check]*api.HealthCheck{}
	return func(c *catalog.Check) *api.HealthCheck {
		if c.ServiceID != "" {
			return show(c)
		}

		converted := shown[c]
		if converted == nil {
			converted = show(c)
			shown[c] = converted
		}
		return converted
	}
}

func (r *Request) mayWriteOwnerOf(c *catalog.Check) bool {
	rights := r.auth.caller.Authorizer
	if rights == nil || r.ReportOnly() {
		return true
	}

	if rights.Decide(acl.Node, c.Node).Allows(acl.Write) {
		return true
	}
	return c.ServiceName != "" && rights.Decide(acl.Service, c.ServiceName).Allows(acl.Write)
}
