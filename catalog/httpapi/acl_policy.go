package httpapi

import (
	"muster/catalog/acl"
	"muster/catalog/state"
)

func listPolicies(_ *request, snap *state.Snapshot, _ acl.Caller) (found, error) {
	list := []acl.Policy{}
	for row := range snap.ACL().PolicyRows() {
		p := *row
		p.Rules = "" // lists have none
		list = append(list, p)
	}
	return found{value: list, mark: snap.PoliciesMark()}, nil
}

func readPolicy(r *request, snap *state.Snapshot, _ acl.Caller) (found, error) {
	return foundBy(r, "id", snap.ACL().Policy, snap.PoliciesMark(), acl.ErrNoPolicy)
}

func readPolicyNamed(r *request, snap *state.Snapshot, _ acl.Caller) (found, error) {
	return foundBy(r, "name", snap.ACL().PolicyNamed, snap.PoliciesMark(), acl.ErrNoPolicy)
}

// foundBy returns the row that a parameter of the path names.
func foundBy[T any](r *request, param string, find func(string) (T, bool), mark state.QueryIndex, none error) (found, error) {
	name, err := r.name(param)
	if err != nil {
		return found{}, err
	}
	row, known := find(name)
	if !known {
		return found{}, none
	}
	return found{value: row, mark: mark}, nil
}
