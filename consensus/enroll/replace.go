package enroll

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// stepTimeout is how long one step of a replacement waits for hosts. The old CA may be in the wrong hands, so no host
// may hold the replacement up.
const stepTimeout = 2 * time.Minute

// Lagging returns the names of the live, enrolled members that do not have the state's generation yet.
func Lagging(snap *state.Snapshot, members []gossip.Member) []string {
	var names []string
	for _, m := range members {
		if h, _ := snap.HostNamed(m.Name); h != nil && m.Status == gossip.Alive && generationOf(m) < snap.Trust().Generation {
			names = append(names, m.Name)
		}
	}
	return names
}

// Replacer takes the steps of a replacement of the CA, while this server leads.
type Replacer struct {
	Raft Raft
	Node Node
	// Behind returns the other datacenters that a step waits for.
	Behind func() []string
	Logger *slog.Logger
}

// Run works for one term, until ctx ends.
func (r Replacer) Run(ctx context.Context) {
	backoff := wait.Backoff{Min: time.Second, Max: 10 * time.Second}
	for ctx.Err() == nil {
		changed := r.Node.Snapshot().TrustChanged()
		if trust := r.Node.Snapshot().Trust(); trust == nil || !trust.Replacing() {
			select {
			case <-ctx.Done():
			case <-changed:
			}
		} else if err := r.step(ctx); err != nil && ctx.Err() == nil {
			r.Logger.Warn("cannot take the next step to replace the CA, trying again", "error", err)
			_ = wait.Sleep(ctx, backoff.Next())
		} else {
			backoff.Reset()
		}
	}
}

// step waits for the hosts and the linked datacenters, and commits the next generation.
func (r Replacer) step(ctx context.Context) error {
	trust := r.Node.Snapshot().Trust()
	for began := time.Now(); trust != nil && trust.Replacing(); {
		if err := wait.Sleep(ctx, minPause); err != nil {
			return err
		}
		snap := r.Node.Snapshot()
		if now := snap.Trust(); now == nil || now.Generation != trust.Generation {
			return nil
		}
		members, _ := r.Node.Members()
		if late, behind := Lagging(snap, members), r.Behind(); len(late)+len(behind) == 0 || time.Since(began) > stepTimeout {
			next := trust.Advance()
			_, err := r.Raft.Apply(ctx, &command.ChangeEnrolment{SetTrust: next})
			if err == nil {
				r.Logger.Info("the replacement of the CA took a step", "generation", next.Generation, "done", !next.Replacing(), "hosts_left_behind", len(late), "datacenters_left_behind", behind)
			}
			return err
		}
	}
	return nil
}
