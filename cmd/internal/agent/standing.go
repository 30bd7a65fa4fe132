package agent

import (
	"fmt"

	"muster/catalog"
	"muster/dns"
)

// StatusLine describes the agent's state in one line. It calls into every component that serves requests and takes
// their locks, so it blocks if one of them hangs. It returns an error if the agent has failed.
func (a *Agent) Standing() (string, error) {
	select {
	case <-a.done:
		if a.failure != nil {
			return "", a.failure
		}
	default:
	}
	cfg := a.config()
	if a.dns != nil {
		q, err := dns.NewQuestion(cfg.DNS.Domain, "SOA", true)
		if err != nil {
			return "", fmt.Errorf("ask for the zone: %w", err)
		}
		_ = a.dns.Explain(q) // only checks that DNS does not hang; any answer will do
	}
	role, place := "client", "no server in reach"
	if cfg.Server {
		role, place = "server", "no leader"
	}
	switch leader := a.forwarder.Leader(); {
	case a.isLeader():
		place = "leads"
	case leader != "":
		place = "follows " + leader
	}
	critical, checks := 0, a.store.Checks()
	for _, c := range checks {
		if c.Status == catalog.Critical {
			critical++
		}
	}
	return fmt.Sprintf("%s of %s, %s; index %d; %d services, %d checks (%d critical) of its own",
		role, cfg.Datacenter, place, a.state.Snapshot().Index, len(a.store.Instances()), len(checks), critical), nil
}
