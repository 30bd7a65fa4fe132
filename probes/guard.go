package probes

import (
	"net"
	"net/netip"
	"syscall"
)

// egressPolicy returns an error for addresses that probes must not contact; see [Config.Allow]. Nil allows all.
type egressPolicy func(netip.Addr) error

// deniedError marks an address that the agent may not contact. It makes the probe inconclusive, not critical.
type deniedError struct{ error }

func (r *deniedError) Unwrap() error { return r.error }

func (policy egressPolicy) allow(a netip.Addr) error {
	if policy == nil {
		return nil
	}
	if err := policy(a.Unmap().WithZone("")); err != nil {
		return &deniedError{err}
	}
	return nil
}

// dialer returns a dialer that checks each resolved address just before it connects. Host names, redirects and DNS
// rebinding therefore cannot bypass the policy.
func (policy egressPolicy) dialer() *net.Dialer {
	if policy == nil {
		return &net.Dialer{}
	}
	return &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		at, err := netip.ParseAddrPort(address)
		if err != nil {
			return &deniedError{err}
		}
		return policy.allow(at.Addr())
	}}
}
