package hostaddr

import (
	"context"
	"net/netip"
	"slices"

	"muster/catalog/pkg/sockets"
)

// Polled is a [System] for one goroutine that may ask each second. A full listing costs five times as much as the bare
// addresses, which would show in an idle agent's CPU time. So Polled repeats it only when those have changed.
type Polled struct {
	System

	bare []netip.Prefix
	full Addrs
}

// Addrs implements [Host].
func (p *Polled) Addrs() (Addrs, error) {
	bare, err := sockets.HostPrefixes()
	if err != nil {
		return nil, err
	}

	// These kinds end without a change of the bare addresses.
	unsettled := slices.ContainsFunc(p.full, func(a Addr) bool {
		return a.IP().IsGlobalUnicast() && (a.Kind == Tentative || a.Kind == LinkDown)
	})
	if slices.Equal(bare, p.bare) && !unsettled {
		return p.full, nil
	}

	full, err := p.System.Addrs()
	if err != nil {
		return nil, err
	}
	p.bare = bare
	p.full = full
	return full, nil
}

// Watch calls changed once it watches, and after each change of an interface or an address. It returns when ctx ends or
// the watch fails. It may run beside Addrs.
func (*Polled) Watch(ctx context.Context, changed func()) error {
	return sockets.WatchHost(ctx, changed)
}
