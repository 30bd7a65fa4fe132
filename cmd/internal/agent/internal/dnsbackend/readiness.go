package dnsbackend

import (
	"errors"

	"muster/cmd/internal/agent/internal/cluster"
	"muster/dns"
)

// Readiness is the readiness of an agent that serves DNS. A load balancer must not keep one that fails all queries.
type Readiness struct {
	*cluster.Node
	DNS *dns.Handler
}

// NotReady returns why this agent should get no traffic even though it has a catalog, or nil.
func (r Readiness) NotReady() error {
	if err := r.Node.NotReady(); err != nil {
		return err
	}

	if r.DNS.IsTooStale() {
		return errors.New("DNS answers SERVFAIL, because this agent has had no contact with a leader " +
			"for longer than dns_config.max_stale or allow_stale permits")
	}
	return nil
}
