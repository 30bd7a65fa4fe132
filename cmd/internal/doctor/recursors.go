package doctor

import (
	"context"
	"net"
	"slices"
	"sync"

	"muster/cmd/internal/terminal"
)

// lookAtRecursors asks each upstream resolver of the agent for the name servers of the root, which all know.
func lookAtRecursors(ctx context.Context, c *chart) []Finding {
	results := make([]lookup, len(c.set.DNSRecursors))
	var asking sync.WaitGroup
	for i, at := range c.set.DNSRecursors {
		asking.Go(func() { results[i] = askRecursor(ctx, at) })
	}
	asking.Wait()
	return judgeRecursors(c.set.DNSRecursors, results)
}

func askRecursor(ctx context.Context, at string) lookup {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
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

func judgeRecursors(all []string, results []lookup) []Finding {
	var dead []string
	for i, r := range results {
		if r.err != nil && !r.missing() {
			dead = append(dead, all[i]+" ("+r.why()+")")
		}
	}
	slices.Sort(dead)
	const remedy = "correct recursors in the configuration, or check the network"
	switch {
	case len(all) == 0:
		return ok("none are set: names outside the zones are refused")
	case len(dead) == len(all):
		return fail(remedy, "no recursor answers, and names outside the zones get SERVFAIL: %s", some(dead))
	case len(dead) > 0:
		return warn(remedy, "%d of %s do not answer: %s", len(dead), terminal.Count(len(all), "recursor"), some(dead))
	}
	return ok("%s answer", terminal.Count(len(all), "recursor"))
}
