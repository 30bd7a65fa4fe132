package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// lookup is the result of resolving a name.
type lookup struct {
	addresses []string // sorted
	err       error
}

func (l lookup) notFound() bool {
	e, isDNS := errors.AsType[*net.DNSError](l.err)
	return isDNS && e.IsNotFound
}

// reason returns the error text without the name and the server.
func (l lookup) reason() string {
	if e, isDNS := errors.AsType[*net.DNSError](l.err); isDNS {
		return e.Err
	}
	return l.err.Error()
}

func checkResolver(ctx context.Context, c *agentInfo) []Finding {
	var at string
	for _, url := range c.settings.DNSAddrs {
		if address, isUDP := strings.CutPrefix(url, "udp://"); isUDP {
			at = address
			break
		}
	}
	switch {
	case at == "":
		return skip("the agent's DNS is off")
	case strings.HasSuffix(at, ":0"):
		return skip("the agent's DNS has no fixed port")
	}
	name := fmt.Sprintf("%s.node.%s.%s", c.settings.NodeName, c.settings.Datacenter, c.settings.DNSDomain)
	direct := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, dialAddr(at))
	}}
	return evaluateLookups(name, at, lookupHost(ctx, direct, name), lookupHost(ctx, net.DefaultResolver, name))
}

// dialAddr replaces a wildcard listen address by one that reaches this machine.
func dialAddr(at string) string {
	host, port, err := net.SplitHostPort(at)
	if ip := net.ParseIP(host); err == nil && ip.IsUnspecified() {
		return net.JoinHostPort("", port)
	}
	return at
}

// lookupTimeout ends the resolver's retries early enough to report the result.
const lookupTimeout = 2 * time.Second

func lookupHost(ctx context.Context, by *net.Resolver, name string) lookup {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	addresses, err := by.LookupHost(ctx, name)
	slices.Sort(addresses)
	return lookup{addresses, err}
}

// evaluateLookups compares the agent's answer for a name with that of the machine's resolver.
func evaluateLookups(name, at string, direct, system lookup) []Finding {
	const forward = "set the machine's resolver to forward the zone to the agent: `muster resolver plan` shows how"
	switch {
	case direct.notFound():
		return warn("wait until the agent has registered itself. This needs a leader", "the agent does not know its own name, %s", name)
	case direct.err != nil:
		return fail("see the agent's log", "%s does not answer: %s", at, direct.reason())
	case system.notFound():
		return warn(forward, "the machine's resolver does not find %s, but the agent at %s does", name, at)
	case system.err != nil:
		return warn(forward, "the machine's resolver does not answer for %s: %s", name, system.reason())
	case !slices.Equal(direct.addresses, system.addresses):
		return fail("check which server the machine's resolver asks for the zone", "for %s, the machine's resolver answers %s, and the agent %s",
			name, shortList(system.addresses), shortList(direct.addresses))
	}
	return ok("%s is %s, from the machine's resolver and from the agent", name, shortList(direct.addresses))
}
