package httpapi

import (
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
)

// listTemplates answers with an object: names and templates.
func listTemplates(*request, *state.Snapshot, acl.Caller) (found, error) {
	byName := map[string]acl.Template{}
	for _, t := range acl.Templates() {
		byName[t.TemplateName] = t
	}
	return found{value: byName}, nil
}

func readTemplate(r *request, _ *state.Snapshot, _ acl.Caller) (found, error) {
	name, err := r.name("name")
	if err != nil {
		return found{}, err
	}
	t, known := acl.TemplateNamed(name)
	if !known {
		return found{}, catalog.Errorf(catalog.Invalid, "there is no templated policy %.80q; /v1/acl/templated-policies lists them", name)
	}
	return found{value: t}, nil
}

// previewTemplate answers with the policy that a template makes of the variables in the body.
func previewTemplate(r *request, _ *state.Snapshot, _ acl.Caller) (found, error) {
	name, err := r.name("name")
	if err != nil {
		return found{}, err
	}
	var in acl.TemplateVariables
	if len(r.body) > 0 {
		if err := acl.DecodeBody(r.body, &in); err != nil {
			return found{}, err
		}
	}
	p, err := (&acl.TemplatedPolicy{TemplateName: name, TemplateVariables: &in}).Policy()
	return found{value: p}, err
}

// listNothing answers for logins, of which there are none.
func listNothing(*request, *state.Snapshot, acl.Caller) (found, error) {
	return found{value: []struct{}{}}, nil
}

// aclReplication says that this datacenter copies no ACLs from another one.
func aclReplication(*request) (answer, error) {
	var status struct {
		Enabled, Running                     bool
		SourceDatacenter, ReplicationType    string
		ReplicatedIndex, ReplicatedRoleIndex uint64
		ReplicatedTokenIndex                 uint64
		LastSuccess, LastError               time.Time
		LastErrorMessage                     string
	}
	return reply(status), nil
}
