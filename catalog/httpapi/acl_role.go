package httpapi

import (
	"muster/catalog/acl"
	"muster/catalog/state"
)

func listRoles(r *request, snap *state.Snapshot, _ acl.Caller) (found, error) {
	list := []acl.Role{}
	for role := range snap.ACL().Roles(r.query.Get("policy")) {
		list = append(list, role)
	}
	return found{value: list, mark: snap.RolesMark()}, nil
}

func readRole(r *request, snap *state.Snapshot, _ acl.Caller) (found, error) {
	return foundBy(r, "id", snap.ACL().Role, snap.RolesMark(), acl.ErrNoRole)
}

func readRoleNamed(r *request, snap *state.Snapshot, _ acl.Caller) (found, error) {
	return foundBy(r, "name", snap.ACL().RoleNamed, snap.RolesMark(), acl.ErrNoRole)
}
