package leader

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/consensus"
	"muster/consensus/gossip"
)

// Founder makes a cluster of servers that have met, once, if each was told how
// many to wait for.
//
// Servers meet at different times, so two of them could each see enough others and
// found a cluster of their own. Therefore only one founds: the one with the smallest
// id of those it sees, and only when each of the chosen has promised itself to it.
// A server promises itself to one founder at a time and to none once it has state.
type Founder struct {
	ID      string // this node
	Expect  int
	Replica interface {
		HasState() bool
		Bootstrap([]consensus.Server) error
	}
	Members  func() ([]gossip.Member, <-chan struct{})
	Promises *Promises
	// Ask asks the server at an address for its promise.
	Ask    func(ctx context.Context, address, founder string) (bool, error)
	Logger *slog.Logger
}

const (
	foundRetry = 500 * time.Millisecond
	// foundTime bounds the founding, and is well below promiseFor.
	foundTime = 2 * time.Second
	// promiseFor is how long a promise binds; a founder that dies must not block all others.
	promiseFor = 15 * time.Second
)

// Run ends when this server belongs to a cluster, its own founding or another's, or with ctx.
func (f *Founder) Run(ctx context.Context) {
	said := 0
	for !f.Replica.HasState() {
		members, changed := f.Members()
		chosen, waiting := f.choose(members)
		if n := len(waiting); n != said && chosen == nil {
			f.Logger.Info("waiting for servers to form a cluster", "met", strings.Join(waiting, " "), "expected", f.Expect)
			said = n
		}
		if chosen != nil && chosen[0].ID == f.ID {
			if err := f.found(ctx, chosen); err != nil && ctx.Err() == nil {
				f.Logger.Info("cluster not bootstrapped yet, trying again", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(foundRetry):
		}
	}
}

// choose returns the servers of the new cluster in the order of their ids; nil
// while there are too few, or one belongs to a cluster already, which will then take in the
// others. Waiting are the names of those who wait.
func (f *Founder) choose(members []gossip.Member) (chosen []consensus.Server, waiting []string) {
	joined := false
	for _, m := range members {
		if !m.Server || m.Status != gossip.Alive {
			continue
		}
		if m.Tags[TagState] == "1" {
			joined = true
		} else if m.Expect == f.Expect {
			chosen = append(chosen, consensus.Server{ID: m.ID, Address: m.RPC.String(), Voter: true})
			waiting = append(waiting, m.Name)
		}
	}
	if joined || len(chosen) < f.Expect {
		return nil, waiting
	}
	slices.SortFunc(chosen, func(a, b consensus.Server) int { return strings.Compare(a.ID, b.ID) })
	return chosen, waiting
}

// found bootstraps the cluster if everybody is willing.
func (f *Founder) found(ctx context.Context, chosen []consensus.Server) error {
	ctx, cancel := context.WithTimeout(ctx, foundTime)
	defer cancel()
	if !f.Promises.Give(f.ID) {
		return errPromised{f.ID}
	}
	for _, s := range chosen[1:] {
		willing, err := f.Ask(ctx, s.Address, f.ID)
		if err != nil {
			return err
		}
		if !willing {
			return errPromised{s.ID}
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return f.Replica.Bootstrap(chosen)
}

// errPromised is why a server did not join a founding.
type errPromised struct{ id string }

func (e errPromised) Error() string {
	return "server " + e.id + " belongs to a cluster, or waits for another founder"
}

// Promises holds whom this server has promised itself to.
type Promises struct {
	HasState func() bool

	mu sync.Mutex
	to string
	at time.Time
}

// Give promises this server to a founder, and reports whether it may.
func (p *Promises) Give(founder string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.HasState() || p.to != "" && p.to != founder && time.Since(p.at) < promiseFor {
		return false
	}
	p.to, p.at = founder, time.Now()
	return true
}
