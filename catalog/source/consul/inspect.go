package consul

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/parallel"
)

// Difference is something that clients see differently on the two sides. A side that lacks it has "-".
type Difference struct {
	What, Consul, Muster string
	Owner                string `json:",omitempty"` // of a key: the side whose version counts
}

// CompareKeys returns the differences in the results of [ReadKeys], with their owners.
func (o *Owners) CompareKeys(consul, muster map[string]string) []Difference {
	const what = "key "
	out := Compare(what, consul, muster)
	for i := range out {
		if p := o.Key(out[i].What[len(what):]); p != nil {
			out[i].Owner = p.Owner
		}
	}
	return out
}

// CompareServices returns the differences in services, wherever they were registered.
func CompareServices(consul, muster []Host) []Difference {
	return Compare("service ", describeEndpoints(consul), describeEndpoints(muster))
}

// CompareAgents returns the differences between what the two agents of one node have registered themselves. Copies do
// not count, because they vanish with the agent that they come from.
func CompareAgents(consul, muster []Host, node string) (out []Difference, found bool) {
	own := func(side []Host) map[string]string {
		n := slices.IndexFunc(side, func(h Host) bool { return !h.copied(nil) && catalog.EqualFold(h.Node.Name, node) })
		if n < 0 {
			return map[string]string{}
		}
		found = true
		described := map[string]string{"node " + node: "registered"}
		for at, text := range describeEndpoints(side[n : n+1]) {
			described["service "+at] = text
		}
		return described
	}
	out = Compare("", own(consul), own(muster))
	return out, found
}

// describeEndpoints returns the health and tags of each endpoint. If a copy stands in for a side's own instance, both
// are named.
func describeEndpoints(side []Host) map[string]string {
	own, copies := map[string][]string{}, map[string][]string{}
	for n := range side {
		h := &side[n]
		for _, i := range h.Instances {
			if catalog.EqualFold(i.Name, catalog.ServersService) {
				continue
			}
			e, to := h.endpoint(i), own
			if h.copied(i) {
				to = copies
			}
			at := fmt.Sprintf("%s %s:%d", e.service, e.address, e.port)
			to[at] = append(to[at], strings.TrimSpace(string(h.health(i))+" "+strings.Join(slices.Sorted(slices.Values(i.Tags)), ",")))
		}
	}
	joined := func(texts []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(texts))), " and ")
	}
	out := map[string]string{}
	for at, texts := range copies {
		out[at] = joined(texts)
	}
	for at, texts := range own {
		if copied, is := out[at]; is {
			out[at] = joined(texts) + ", but its copy is " + copied
		} else {
			out[at] = joined(texts)
		}
	}
	return out
}

// Compare returns the entries whose values differ, sorted by name.
func Compare(what string, consul, muster map[string]string) []Difference {
	var out []Difference
	names := map[string]string{}
	maps.Copy(names, consul)
	maps.Copy(names, muster)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if c, m := consul[name], muster[name]; c != m {
			out = append(out, Difference{What: what + name, Consul: cmp.Or(c, "-"), Muster: cmp.Or(m, "-")})
		}
	}
	return out
}

// ServiceNames returns the DNS names, without the domain, of all services.
func ServiceNames(hosts []Host) []string {
	names := map[string]bool{}
	for _, h := range hosts {
		for _, i := range h.Instances {
			if !catalog.EqualFold(i.Name, catalog.ServersService) && catalog.ValidServiceName(i.Name) == nil {
				names[catalog.Fold(i.Name)+".service."] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// NodeNames returns the DNS names, without the domain, of both sides' nodes. It omits those that no client of Consul
// asks for: nodes without an address, and servers of muster that run nothing else.
func NodeNames(consul, muster []Host) []string {
	names := map[string]bool{}
	muster = slices.DeleteFunc(slices.Clone(muster), func(h Host) bool {
		return len(h.Instances) == 1 && h.Instances[0].ID == catalog.ServersService
	})
	for _, h := range slices.Concat(consul, muster) {
		if !h.copied(nil) && h.Node.Address != "" && catalog.ValidNodeName(h.Node.Name) == nil {
			names[catalog.Fold(h.Node.Name)+".node."] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// Read returns the whole catalog from an agent of either side.
func Read(ctx context.Context, agent *client.Client) ([]Host, error) {
	hosts, _, err := readHosts(ctx, agent)
	return hosts, err
}

// ApplyAgentChecks makes a check in hosts critical if it is critical at the agent. After a restart of an agent, the
// catalog shows the results of its former run for a few seconds.
func ApplyAgentChecks(ctx context.Context, agent *client.Client, hosts []Host) error {
	checks, err := agent.AgentChecks(ctx, client.Query{})
	for _, h := range hosts {
		for n, c := range h.Checks {
			if local, is := checks[c.ID]; is && catalog.EqualFold(local.Node, c.Node) && local.Status == string(catalog.Critical) {
				failed := *c
				failed.Status = catalog.Critical
				h.Checks[n] = &failed
			}
		}
	}
	return err
}

// ReadKeys returns the keys under prefix from an agent of either side. Each is rendered as text that differs whenever
// value or flags differ.
func ReadKeys(ctx context.Context, agent *client.Client, prefix string) (map[string]string, error) {
	set, err := readKeys(ctx, agent, prefix)
	if err != nil {
		return nil, err
	}
	out := make(map[string]string, len(set.keys))
	for key, v := range set.keys {
		out[key] = v.describe()
	}
	for _, v := range set.garbled { // several can have the same text
		key := v.name + " (its name is not UTF-8)"
		out[key] = strings.TrimPrefix(out[key]+" and "+v.describe(), " and ")
	}
	return out, nil
}

func (v value) describe() string {
	text := fmt.Sprintf("%.60q", v.Value)
	if len(v.Value) > 60 {
		text += fmt.Sprintf("… (%d bytes, SHA-256 %.8x)", len(v.Value), sha256.Sum256(v.Value))
	}
	if v.Flags != 0 {
		text += fmt.Sprintf(" flags %d", v.Flags)
	}
	return text
}

// digest returns a short text that differs whenever the parts differ.
func digest(parts ...string) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

// ReadQueries returns the prepared queries by ID, each as text that differs whenever they differ, and the DNS names of
// those that are no templates.
func ReadQueries(ctx context.Context, agent *client.Client) (queries map[string]string, names []string, err error) {
	var rows []api.PreparedQuery
	if _, err := readJSON(ctx, agent, client.Read{Path: "/v1/query"}, 0, &rows); err != nil {
		return nil, nil, err
	}
	queries = map[string]string{}
	for _, q := range rows {
		sum := digest(fmt.Sprintf("%+v %+v %+v %t", q.Template, q.Service, q.DNS, q.Token != ""))
		queries[q.ID] = fmt.Sprintf("%q for %s (%s)", q.Name, q.Service.Service, sum)
		if q.Template.Type == "" {
			names = append(names, q.ID+".query.")
		}
	}
	return queries, names, nil
}

// builtinPrefix starts the IDs of the policies that each side brings itself.
const builtinPrefix = "00000000-0000-0000-0000-0000000000"

// ReadACLs returns the policies, roles and unexpired tokens by kind and ID, each as text that differs whenever their
// permissions differ. It has no secrets. It returns nil if ACLs are off.
func ReadACLs(ctx context.Context, agent *client.Client) (map[string]string, error) {
	policies, err := client.Policies(agent).List(ctx, client.Query{})
	if e, is := errors.AsType[*client.Error](err); is && e.Status == http.StatusUnauthorized {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	policies = slices.DeleteFunc(policies, func(p acl.Policy) bool { return strings.HasPrefix(p.ID, builtinPrefix) })
	err = summarize(parallel.Map(len(policies), writers, func(i int) (err error) { // the list has no rules
		policies[i], err = client.Policies(agent).Read(ctx, policies[i].ID, client.Query{})
		return err
	}))
	roles, rolesErr := client.Roles(agent).List(ctx, client.Query{})
	tokens, tokensErr := client.Tokens(agent).List(ctx, client.Query{})
	if err := cmp.Or(err, rolesErr, tokensErr); err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, p := range policies {
		out["policy "+p.ID] = fmt.Sprintf("%q (%s)", p.Name, digest(append(slices.Sorted(slices.Values(p.Datacenters)), p.Rules)...))
	}
	for _, r := range roles {
		out["role "+r.ID] = fmt.Sprintf("%q with %s", r.Name, describeGrants(r.Grants, nil))
	}
	for _, t := range tokens {
		if t.ExpirationTime == nil || t.ExpirationTime.After(time.Now()) {
			out["token "+t.AccessorID] = "with " + describeGrants(t.Grants, t.Roles)
		}
	}
	return out, nil
}

func describeGrants(g acl.Grants, roles []acl.Link) string {
	var parts []string
	for _, l := range g.Policies {
		parts = append(parts, "policy "+l.Name)
	}
	for _, l := range roles {
		parts = append(parts, "role "+l.Name)
	}
	for _, s := range g.ServiceIdentities {
		parts = append(parts, fmt.Sprint("service ", s.ServiceName, slices.Sorted(slices.Values(s.Datacenters))))
	}
	for _, n := range g.NodeIdentities {
		parts = append(parts, fmt.Sprintf("node %s[%s]", n.NodeName, n.Datacenter))
	}
	for _, t := range g.TemplatedPolicies {
		variables := cmp.Or(t.TemplateVariables, &acl.TemplateVariables{})
		parts = append(parts, fmt.Sprint(t.TemplateName, *variables, slices.Sorted(slices.Values(t.Datacenters))))
	}
	slices.Sort(parts)
	return cmp.Or(strings.Join(parts, ", "), "no permissions")
}

// CompareACLs returns the differences in Consul's policies, roles and tokens. muster may have more, such as its first
// management token.
func CompareACLs(consul, muster map[string]string) []Difference {
	if (consul == nil) != (muster == nil) {
		state := map[bool]string{true: "on", false: "off"}
		return []Difference{{What: "acls", Consul: state[consul != nil], Muster: state[muster != nil]}}
	}
	return slices.DeleteFunc(Compare("", consul, muster), func(d Difference) bool { return consul[d.What] == "" })
}
