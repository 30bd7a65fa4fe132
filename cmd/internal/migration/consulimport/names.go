package consulimport

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/internal/migration/consuldata"
)

// nameBook says who has which names of policies, or of roles.
type nameBook struct {
	muster map[string]string // IDs by folded name
	consul map[string]string // names by ID
	taken  map[string]bool   // the folded names of both sides
}

func newNameBook[T any](muster, consul []T, about func(*T) (id, name string)) *nameBook {
	b := &nameBook{muster: map[string]string{}, consul: map[string]string{}, taken: map[string]bool{}}
	for i := range muster {
		id, name := about(&muster[i])
		b.muster[catalog.Fold(name)], b.taken[catalog.Fold(name)] = id, true
	}
	for i := range consul {
		id, name := about(&consul[i])
		b.consul[id], b.taken[catalog.Fold(name)] = name, true
	}
	return b
}

// clash returns why muster cannot free a name for a new row, or "".
func (b *nameBook) clash(kind, name string) string {
	id := b.muster[catalog.Fold(name)]
	if now, imported := b.consul[id]; imported {
		return fmt.Sprintf("%s %s has this name in muster, and %q in Consul; import twice with -overwrite", kind, id, now)
	} else if acl.IsBuiltinPolicy(id) {
		return "a built-in policy of muster has this name; rename it in Consul"
	}
	return ""
}

// maxStem leaves room for a suffix within the 128 characters of a name.
const maxStem = 110

// addNamed plans a new policy or role. If muster has one of its own with the name, such as those of `muster init`, that
// one is renamed. Tokens link by ID, so none gains or loses a right. Tools that manage Consul's rows find them by name,
// and would otherwise rewrite muster's.
func addNamed[T any](b *nameBook, kind, name string, api client.ACLRows[T], row T, rename func(T, string) T) Row {
	add, id := create(api, row), b.muster[catalog.Fold(name)]
	if id == "" {
		return Row{Kind: kind, Name: name, Outcome: Added, write: add}
	}
	stem := name[:min(len(name), maxStem)] + "-muster"
	aside := stem
	for n := 2; b.taken[catalog.Fold(aside)]; n++ {
		aside = fmt.Sprint(stem, n)
	}
	b.taken[catalog.Fold(aside)] = true
	why := fmt.Sprintf("muster's own %s of this name becomes %q, and keeps its tokens", kind, aside)
	return Row{Kind: kind, Name: name, Outcome: Added, Reason: why, write: func(ctx context.Context) error {
		own, err := api.Read(ctx, id, client.Query{})
		if err == nil {
			_, err = api.Update(ctx, id, rename(own, aside), client.Query{})
		}
		if err != nil {
			return err
		}
		return add(ctx)
	}}
}

// noteCase warns of the policies that decide otherwise in muster, because its rules ignore letter case. It tries the
// names in the snapshot's catalog, and those in all rules.
func (p *Plan) noteCase(snap *consuldata.Snapshot) {
	names := map[acl.Resource][]string{}
	for _, n := range snap.Nodes {
		names[acl.Node] = append(names[acl.Node], n.Node)
		for i := range n.Services {
			names[acl.Service] = append(names[acl.Service], n.Services[i].Service)
		}
	}
	names[acl.Agent], names[acl.Session] = slices.Clone(names[acl.Node]), slices.Clone(names[acl.Node])
	for i := range snap.Queries {
		names[acl.Query] = append(names[acl.Query], snap.Queries[i].Name)
	}
	rules := make([][]acl.Rule, len(snap.Policies))
	for i := range rules {
		rules[i], _ = acl.ParseRules(snap.Policies[i].Rules) // planPolicies reports the error
		for _, r := range rules[i] {
			names[r.Resource] = append(names[r.Resource], r.Name)
		}
	}
	changed := make([]string, len(rules))
	for _, resource := range []acl.Resource{acl.Service, acl.Node, acl.Query, acl.Agent, acl.Session} {
		all := slices.Compact(slices.Sorted(slices.Values(names[resource])))
		withCapitals := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name == strings.ToLower(name) })
		for i := range rules {
			if changed[i] == "" {
				changed[i] = caseChange(rules[i], resource, all, withCapitals)
			}
		}
	}
	for i, change := range changed {
		if change != "" {
			p.Notes = append(p.Notes, fmt.Sprintf("Warning: policy %q changes its meaning, because rules ignore letter case in muster: %s", snap.Policies[i].Name, change))
		}
	}
}

// caseChange describes the first name for which the rules of a resource decide otherwise in muster, or returns "".
func caseChange(rules []acl.Rule, resource acl.Resource, all, withCapitals []string) string {
	var both []acl.Rule
	names := withCapitals // other names can only differ under a rule that has capitals
	for _, r := range rules {
		if r.Resource == resource {
			exact := r
			exact.Resource = acl.Key // rules for keys respect case, like all of Consul's
			if both = append(both, r, exact); r.Name != strings.ToLower(r.Name) {
				names = all
			}
		}
	}
	if len(both) == 0 || len(names) == 0 {
		return ""
	}
	policy := acl.Compile(acl.Deny, both)
	for _, name := range names {
		if was, is := policy.Decide(acl.Key, name), policy.Decide(resource, name); is.Rule != nil && (was.Rule == nil || was.Level != is.Level) {
			return fmt.Sprintf("%s now decides for %q", is.Rule, name)
		}
	}
	return ""
}
