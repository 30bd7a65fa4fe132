package resolver

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/bridges"
	"muster/cmd/internal/tools/hostdns"
)

// blockedBridges is the [hostdns.BridgeTest] of this machine.
func blockedBridges(ctx context.Context, e hostdns.Engine) ([]string, error) {
	names, err := bridges.Asking(e.Addr, e.Name == hostdns.Docker)
	if err != nil {
		return nil, err
	}

	at := netip.AddrPortFrom(e.Addr, 53)
	if !answers(ctx, new(net.Dialer).DialContext, "udp", at) {
		return nil, errors.New(`the agent does not even answer this host there: run "muster doctor"`)
	}

	silent := make([]bool, len(names))
	errs := make([]error, len(names))
	var tests sync.WaitGroup
	for i, name := range names {
		tests.Go(func() {
			errs[i] = bridges.AsContainer(name, func(dial bridges.Dial) {
				silent[i] = !answers(ctx, dial, "udp", at) || !answers(ctx, dial, "tcp", at)
			})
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

// answers reports whether the agent replies at all. It asks twice, because a new port of a bridge may lose a packet.
func answers(ctx context.Context, dial bridges.Dial, network string, at netip.AddrPort) bool {
	ask := func() error {
		ctx, cancel := context.WithTimeout(ctx, hopTimeout)
		defer cancel()

		conn, err := dial(ctx, network, at.String())
		if err != nil {
			return err
		}
		defer conn.Close()

		query := new(mdns.Msg).SetQuestion("localhost.", mdns.TypeA) // it needs no recursor
		_, _, err = new(mdns.Client).ExchangeWithConnContext(ctx, query, &mdns.Conn{Conn: conn})
		return err
	}

	for range 2 {
		if ask() == nil {
			return true
		}
	}

	return false
}
