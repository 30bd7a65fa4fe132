package doctor

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"

	"muster/catalog/client"
	"muster/cmd/internal/tools/hostdns"
)

// hostNamePattern matches an address with a letter, unless it has the colon of IPv6 or of a URL.
const hostNamePattern = `"^[^:]*[A-Za-z][^:]*$"`

// hasHostName selects the instances whose address is a host name. An instance without an address has that of its node.
const hasHostName = `ServiceAddress matches ` + hostNamePattern +
	` or (ServiceAddress == "" and Address matches ` + hostNamePattern + `)`

// maxExplained limits the requests about services with a host name. They all have the same remedy.
const maxExplained = 20

// BareAliases warns of services that programs on this machine cannot resolve, because the agent answers with an alias
// and has no recursor for it. It reports nothing if there are none.
//
// dnsmasq passes such an answer on, and neither glibc nor musl follows the alias. unbound follows it. So resolves, which
// looks a name up as programs do, has the last word.
func BareAliases(ctx context.Context, agent *client.Client, resolves func(context.Context, string) bool) []Finding {
	const unknown = "cannot check the services with a host name: %v"

	services, err := agent.Services(ctx, client.Query{Stale: true, Filter: hasHostName})
	if err != nil {
		return skip(unknown, err)
	}
	names := slices.Sorted(maps.Keys(services))

	var lost []string
	for _, service := range names[:min(len(names), maxExplained)] {
		e, err := agent.Explain(ctx, service, "A", false)
		switch {
		case err != nil && len(lost) == 0:
			return skip(unknown, err)
		case err != nil: // the warning about the others matters more
		case e.NoRecursorFor != "" && !resolves(ctx, e.Name) && ctx.Err() == nil:
			lost = append(lost, service+" ("+strings.TrimSuffix(e.NoRecursorFor, ".")+")")
		}
	}

	if len(lost) == 0 {
		return nil
	}
	return warn(hostdns.RecursorsRemedy,
		"programs here get no address for %s, because the agent has no recursor for such host names", shortList(lost))
}

// checkBareAliases is BareAliases for the machine's resolver.
func checkBareAliases(ctx context.Context, c *agentInfo) []Finding {
	if c.self == nil || len(c.settings.DNSAddrs) == 0 || c.reachesNoServer() {
		return nil
	}

	return BareAliases(ctx, c.Agent, func(ctx context.Context, name string) bool {
		return lookupHost(ctx, net.DefaultResolver, name).err == nil
	})
}
