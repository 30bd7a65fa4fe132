package doctor

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"muster/catalog/client"
	"muster/catalog/pkg/sockets"
)

// knockTimeout limits the test of an address. A closed port of this host refuses at once.
const knockTimeout = time.Second

// Locate looks for the agent at the addresses in its config files, if nothing listens at the target's. Call it only if
// the user has named no address. connect returns a client that sends a token only to a verified listener.
func Locate(ctx context.Context, t Target, connect func(addr string) (*client.Client, error)) (Target, error) {
	if !isRefused(knock(ctx, t.Agent)) {
		return t, nil
	}

	for _, addr := range t.configuredAddrs(ctx) {
		agent, err := connect(addr)
		if err != nil {
			return t, err
		}

		if !isUnreachable(knock(ctx, agent)) {
			t.Agent = agent
			t.located = true
			return t, nil
		}
		agent.Close()
	}
	return t, nil
}

func knock(ctx context.Context, agent *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, knockTimeout)
	defer cancel()

	return agent.Ready(ctx)
}

// configuredAddrs returns where the files let the API listen on this host. Other checks report the files' mistakes.
func (t Target) configuredAddrs(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()

	paths := t.Paths
	if len(paths) == 0 {
		paths = []string{t.DefaultDir}
	}
	cfg := readConfigFiles(ctx, paths).asService

	var c agentInfo
	if cfg == nil || c.decodeSettings(cfg.Settings(cfg.NodeID)) != nil {
		return nil
	}
	return append(ownURLs("http", c.settings.HTTPAddrs), ownURLs("https", c.settings.HTTPSAddrs)...)
}

// ownURLs turns listeners into addresses for a client. It leaves out those of other hosts, whose files may be checked here.
func ownURLs(scheme string, listeners []string) []string {
	var urls []string
	for _, listener := range listeners {
		if strings.HasPrefix(listener, "unix://") {
			urls = append(urls, listener)
			continue
		}

		at, err := netip.ParseAddrPort(strings.TrimPrefix(listener, "tcp://"))
		if at.Addr().IsUnspecified() {
			at = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), at.Port())
		}

		isOwn, _ := sockets.IsHostAddr(at.Addr()) // after an error, the check "agent" still names the address
		if err == nil && isOwn {
			urls = append(urls, scheme+"://"+at.String())
		}
	}
	return urls
}

// evaluateLocation says how other commands reach an agent that Locate has found.
func evaluateLocation(c *agentInfo) []Finding {
	if !c.located {
		return nil
	}
	return ok("its files set that address, so other commands need -http-addr %s, or MUSTER_HTTP_ADDR", c.Agent.Addr())
}
