package tags

import (
	"cmp"
	"slices"

	"muster/catalog"
)

// Gap is a role for which only some instances have single_primary. The others are never kept from the tag.
type Gap struct {
	Role
	Without []*catalog.Instance
}

// Gaps returns the gaps among instances of one datacenter, sorted by role.
func Gaps(instances []*catalog.Instance) (gaps []Gap) {
	hasKey := map[Role]bool{}
	without := map[Role][]*catalog.Instance{}
	for _, i := range instances {
		for _, rule := range i.TagRules {
			role := Role{Service: catalog.Fold(i.Name), Tag: catalog.Fold(rule.Tag)}
			if rule.SinglePrimary {
				hasKey[role] = true
			} else {
				without[role] = append(without[role], i)
			}
		}
	}

	for role, others := range without {
		if hasKey[role] {
			gaps = append(gaps, Gap{Role: role, Without: others})
		}
	}
	slices.SortFunc(gaps, func(a, b Gap) int { return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Tag, b.Tag)) })
	return gaps
}
