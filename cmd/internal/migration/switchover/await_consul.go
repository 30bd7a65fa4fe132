package switchover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
)

const (
	// consulLimit is how long muster vouches for the host's services while Consul's checks, which begin as critical, have
	// not passed. It is also how long Consul's agent may be down, or without a leader.
	consulLimit = 30 * time.Second
	// Consul loads its services one by one before it opens its ports, and then registers them one by one. So each adds to
	// that limit, but systemd ends a return after ten minutes.
	timePerService = 100 * time.Millisecond
	maxConsulLimit = 6 * time.Minute
	// syncTime lets the sync copy what Consul's servers have just learned.
	syncTime = time.Second
)

// errNoConsul says that Consul has been started, and does not work.
var errNoConsul = errors.New("the agent of Consul does not answer, or has no leader")

// awaitConsul waits until Consul's servers have the host's instances as healthy again. If the time runs out, only a Consul
// without a leader is an error. A check may have a long interval, or its target may really have failed.
func (s *Switch) awaitConsul(ctx context.Context, consul *client.Client, rec *record, expected registrations) error {
	var awaited []string
	for id := range rec.Before.Checks {
		if c, exists := expected.Checks[id]; exists && c.Status != catalog.Critical {
			awaited = append(awaited, id)
		}
	}
	slices.Sort(awaited)

	limit := min(consulLimit+time.Duration(len(rec.Before.Services))*timePerService, maxConsulLimit)
	began := time.Now()
	lastHope := began // when Consul last had a leader, or was still loading
	isLoading := s.watchLoading(rec.Unit)
	for {
		isLast := time.Since(began) > limit

		leader, err := consul.Leader(ctx)
		if leader != "" || isLoading(ctx, err) {
			lastHope = time.Now()
		}
		if err == nil && leader == "" {
			err = errors.New("its servers are not reachable")
		}
		if err != nil && (isLast || time.Since(lastHope) > consulLimit) {
			return fmt.Errorf("%w after %v (%w). See journalctl -u %s, check that Consul's servers run, and run undo again",
				errNoConsul, time.Since(began).Round(time.Second), err, rec.Unit)
		}

		if err == nil {
			err = requirePassing(ctx, consul, rec.Before.Node, awaited)
		}
		if err == nil {
			return wait.Sleep(ctx, syncTime)
		}
		if isLast {
			s.say("Note: after %v, %v. Instances of this host may be out of DNS for a while.", limit.Round(time.Second), err)
			return nil
		}

		if err := wait.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// watchLoading returns a function that reports whether a request has failed only because Consul's first process has not
// opened its port yet. A Consul that exits at each start gets no extra time, because the host has no agent meanwhile.
func (s *Switch) watchLoading(unit string) func(ctx context.Context, requestErr error) bool {
	var firstPID string

	return func(ctx context.Context, requestErr error) bool {
		if _, isClosed := errors.AsType[*client.UnreachableError](requestErr); !isClosed {
			return false
		}

		state, err := s.stateOf(ctx, unit)
		if err != nil { // the caller reports the failed request, unless a later look succeeds
			return false
		}
		firstPID = cmp.Or(firstPID, state.mainPID)
		return state.mainPID != "" && state.mainPID == firstPID
	}
}

// requirePassing fails while a check is missing or critical, in Consul's agent or at its servers. The servers alone would
// not do, because they keep the statuses from before the move until the agent has started.
func requirePassing(ctx context.Context, consul *client.Client, node string, ids []string) error {
	const serfHealth = "serfHealth" // only the servers have it

	agent, err := readAgent(ctx, consul)
	if err != nil {
		return fmt.Errorf("the checks of Consul's agent cannot be read (%w)", err)
	}
	inCatalog, err := readCatalog(ctx, consul, node)
	if err != nil {
		return fmt.Errorf("the catalog of Consul cannot be read (%w)", err)
	}
	agent.Checks[serfHealth] = inCatalog.Checks[serfHealth]

	for _, id := range append([]string{serfHealth}, ids...) {
		for _, status := range []catalog.Status{agent.Checks[id].Status, inCatalog.Checks[id].Status} {
			if status == "" || status == catalog.Critical {
				return fmt.Errorf("check %q is critical in Consul, or the token in -consul-token-file does not show it", id)
			}
		}
	}
	return nil
}
