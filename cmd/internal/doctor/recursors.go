package doctor

import (
	"context"
	"net"
	"slices"
	"sync"

	"muster/cmd/internal/terminal"
)

// checkRecursors asks each recursor for the NS records of the root, which every resolver knows.
func checkRecursors(ctx context.Context, c *agentInfo) []Finding {
	results := make([]lookup, len(c.settings.DNSRecursors))
	var wg sync.WaitGroup
	for i, at := range c.settings.DNSRecursors {
		wg.Go(func() { results[i] = queryRecursor(ctx, at) })
	}
	wg.Wait()
	return evaluateRecursors(c.settings.DNSRecursors, results)
}

func queryRecursor(ctx context.Context, at string) lookup {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if _, _, err := net.SplitHostPort(at); err != nil {
		at = net.JoinHostPort(at, "53")
	}
	r := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, at)
	}}
	_, err := r.LookupNS(ctx, ".")
	return lookup{err: err}
}

func evaluateRecursors(all []string, results []lookup) []Finding {
	var dead []string
	for i, r := range results {
		if r.err != nil && !r.notFound() {
			dead = append(dead, all[i]+" ("+r.reason()+")")
		}
	}
	slices.Sort(dead)
	const remedy = "correct recursors in the configuration, or check the network"
	switch {
	case len(all) == 0:
		return ok("none are set: names outside the zones are refused")
	case len(dead) == len(all):
		return fail(remedy, "no recursor answers, and names outside the zones get SERVFAIL: %s", shortList(dead))
	case len(dead) > 0:
		return warn(remedy, "%d of %s do not answer: %s", len(dead), terminal.Count(len(all), "recursor"), shortList(dead))
	}
	return ok("%s answer", terminal.Count(len(all), "recursor"))
}
