// Package address notices when the host loses an address that the agent uses, and finds the configuration with which
// the agent can continue at a new one. It also explains why a port cannot be bound.
//
// Only the host can tell. Its connections to the servers continue from the new address, so its lease stays valid, and to
// a server that looks the same as NAT.
package address

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
)

// interval is the time between two looks at the host's addresses.
const interval = time.Second

// Agent is the agent whose address is watched.
type Agent interface {
	// Bind returns an error unless a socket can be bound to an address. A new IPv6 address is listed before that works.
	Bind(netip.Addr) error
	// RoutesFrom reports whether the host sends from an address to another member, or there is no other member.
	RoutesFrom(netip.Addr) bool
	// SetStranded is called at each look while an address is gone and the agent cannot move. It is called once with the
	// zero Addr when the address is back.
	SetStranded(gone netip.Addr) error
}

// Watcher follows the host's addresses for one agent.
type Watcher struct {
	Running *config.Config
	// Host lists the host's addresses, each with the length of its subnet.
	Host func() ([]netip.Prefix, error)
	// Load reads the configuration as a start does, which detects the addresses again.
	Load   func() (config.Config, error)
	Agent  Agent
	Logger *slog.Logger

	before   []netip.Prefix // the host's addresses at the last look that missed none
	misses   int            // looks since then
	reported string         // the last problem in the log
}

// Run returns the configuration for a new address. It returns nil when ctx ends.
func (w *Watcher) Run(ctx context.Context) *config.Config {
	for {
		next, err := w.look()
		if next != nil {
			return next
		}
		if err == nil {
			w.reported = ""
		} else if err.Error() != w.reported {
			w.reported = err.Error()
			w.Logger.Error("this agent cannot follow the host's address", "error", err)
		}
		if wait.Sleep(ctx, interval) != nil {
			return nil
		}
	}
}

// look compares the host's addresses with those of the agent. It returns a configuration if the agent must move.
func (w *Watcher) look() (*config.Config, error) {
	host, err := w.Host()
	if err != nil {
		return nil, fmt.Errorf("list the host's addresses: %w", err)
	}
	// An address that the host never had is not gone: it belongs to a NAT gateway.
	gone := slices.DeleteFunc(slices.Clone(w.before), func(p netip.Prefix) bool { return has(host, p.Addr()) })
	lost := slices.IndexFunc(gone, func(p netip.Prefix) bool { return slices.Contains(clusterAddrs(w.Running), p.Addr()) })
	if lost < 0 {
		if w.misses > 1 {
			if err := w.Agent.SetStranded(netip.Addr{}); err != nil {
				return nil, err
			}
			w.Logger.Info("the host has this agent's address again")
		}
		w.before, w.misses = host, 0
		return nil, nil
	}
	next, err := w.detect(gone)
	if err == nil {
		w.Logger.Warn("the host has a new address, and the agent restarts there", "gone", gone[lost].Addr().String(), "address", next.AdvertiseAddr.String())
		return next, nil
	}
	if w.misses++; w.misses == 1 { // a DHCP client may remove an address and add it again
		return nil, nil
	}
	err = fmt.Errorf("%s is gone, so this node's services are out of DNS: %w", gone[lost].Addr(), err)
	return nil, errors.Join(err, w.Agent.SetStranded(gone[lost].Addr()))
}

// detect returns a configuration that needs none of the addresses that are gone.
func (w *Watcher) detect(gone []netip.Prefix) (*config.Config, error) {
	next, err := w.Load()
	if err != nil {
		return nil, err
	}
	for _, a := range slices.Concat(clusterAddrs(&next), clientAddrs(&next)) {
		if has(gone, a) {
			return nil, fmt.Errorf("the configuration names %s: correct it", a)
		}
	}
	for _, a := range clusterAddrs(&next) {
		// Without its real address, a host detects loopback or the bridge of its containers, and would stay there.
		switch sameSubnet := slices.ContainsFunc(gone, func(p netip.Prefix) bool { return p.Contains(a) }); {
		case sameSubnet || slices.Contains(clusterAddrs(w.Running), a):
		case a.IsLoopback():
			return nil, errors.New("the host has no new address")
		case has(w.before, a):
			return nil, fmt.Errorf("the host has no new address: restart the agent if %s is the right one", a)
		case !w.Agent.RoutesFrom(a):
			return nil, fmt.Errorf("no route to another agent starts at %s: restart the agent if that address is the right one", a)
		}
	}
	if err := w.Agent.Bind(next.BindAddr); err != nil {
		return nil, err
	}
	return &next, nil
}

// clusterAddrs returns the addresses at which other agents reach this one.
func clusterAddrs(c *config.Config) []netip.Addr {
	return []netip.Addr{c.AdvertiseAddr, c.BindAddr, c.SerfLANListen().Addr()}
}

// clientAddrs returns the addresses of the listeners for DNS and HTTP.
func clientAddrs(c *config.Config) (addrs []netip.Addr) {
	for _, text := range slices.Concat(c.DNSListen(), c.DNSTLSListen(), c.DNSHTTPSListen(), c.DNSQUICListen(), c.HTTPListen(), c.HTTPSListen()) {
		if at, err := netip.ParseAddrPort(text); err == nil { // otherwise it is a unix socket
			addrs = append(addrs, at.Addr())
		}
	}
	return addrs
}

func has(list []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Addr() == a })
}
