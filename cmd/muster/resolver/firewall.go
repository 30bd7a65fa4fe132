package resolver

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"sync"

	"muster/cmd/internal/bridges"
	"muster/cmd/internal/tools/hostdns"
	dnsclient "muster/dns/client"
)

// blockedBridges is the [hostdns.BridgeTest] of this machine.
func blockedBridges(ctx context.Context, e hostdns.Engine) ([]string, error) {
	names, err := bridges.Asking(e.Addr, e.Name == hostdns.Docker)
	if err != nil {
		return nil, err
	}

	at := netip.AddrPortFrom(e.Addr, 53)
	if !answers(ctx, at) {
		return nil, errors.New(`the agent does not even answer this host there: run "muster doctor"`)
	}

	silent := make([]bool, len(names))
	errs := make([]error, len(names))
	var tests sync.WaitGroup
	for i, name := range names {
		tests.Go(func() {
			errs[i] = bridges.AsContainer(name, func() { silent[i] = !answers(ctx, at) })
		})
	}
	tests.Wait()

	var blocked []string
	for i, name := range names {
		if silent[i] {
			blocked = append(blocked, name)
		}
	}

	return blocked, cmp.Or(errs...) // usually all have the same cause
}

// answers reports whether the agent replies over both UDP and TCP. It tries twice, because a new port of a bridge may
// lose a packet.
func answers(ctx context.Context, at netip.AddrPort) bool {
	replies := func(o dnsclient.Options) bool {
		_, err := dnsclient.Query(ctx, at.String(), "localhost", "A", o) // this name needs no recursor
		return err == nil
	}

	for range 2 {
		if replies(dnsclient.Options{Timeout: hopTimeout}) && replies(dnsclient.Options{Timeout: hopTimeout, TCP: true}) {
			return true
		}
	}

	return false
}
