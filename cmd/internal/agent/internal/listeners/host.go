package listeners

import (
	"context"
	"errors"
	"net/netip"

	"muster/catalog/pkg/sockets"
)

// HostOf returns the host that a network belongs to.
func HostOf(network sockets.Network) Host {
	if _, kernel := network.(sockets.System); kernel {
		return system{}
	}

	return simulated{}
}

// system is this machine.
type system struct{}

// Prefixes implements Host.
func (system) Prefixes() ([]netip.Prefix, error) { return sockets.HostPrefixes() }

// Watch implements Host.
func (system) Watch(ctx context.Context, changed func()) error {
	return sockets.WatchHost(ctx, changed)
}

// simulated is a host in memory. It shows no interfaces, so the Keeper polls.
type simulated struct{}

// Prefixes implements Host.
func (simulated) Prefixes() ([]netip.Prefix, error) { return nil, nil }

// Watch implements Host.
func (simulated) Watch(context.Context, func()) error { return errors.ErrUnsupported }
