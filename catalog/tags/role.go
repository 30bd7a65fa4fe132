package tags

import (
	"cmp"
	"slices"

	"muster/catalog"
)

// Role names an exclusive tag of a service. Both parts are folded.
type Role struct{ Service, Tag string }

// AppendRoles appends the roles of an instance's rules.
func AppendRoles(roles []Role, service string, rules []catalog.TagRule) []Role {
	for _, r := range rules {
		if r.Exclusive {
			roles = append(roles, Role{catalog.Fold(service), catalog.Fold(r.Tag)})
		}
	}
	return roles
}

// Distinct sorts roles in place, and returns each once.
func Distinct(roles []Role) []Role {
	slices.SortFunc(roles, func(a, b Role) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Tag, b.Tag))
	})
	return slices.Compact(roles)
}
