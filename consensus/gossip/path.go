package gossip

import (
	"errors"
	"net/netip"
	"syscall"

	"muster/catalog/pkg/sockets"
)

// This file tests the path to one member, without retries and without the help of others. Package reach decides.

// Ping reports whether the agent at an address answers one UDP ping within the probe timeout.
//
// It is memberlist's ping, which every release answers. A ping request would look like an examination by the leader, and
// make agents set the tag no-server in a cluster that has no leader.
func (p *Pool) Ping(name string, at netip.AddrPort) bool {
	return p.ping(Member{Name: name, Addr: at.Addr(), Port: at.Port()})
}

// Knock reports whether a host accepts or refuses one TCP connection. It waits as long as Ping, and at least as long as
// a witness. An error means that this agent could not try.
func (p *Pool) Knock(at netip.AddrPort) (answered bool, err error) {
	err = p.tryDial(at, max(p.cfg.Timing.ProbeTimeout, witnessTime))

	switch {
	case err == nil, errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ECONNRESET):
		return true, nil
	case sockets.IsShortage(err):
		return false, err
	}
	return false, nil
}
