package leader

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/consensus"
	"muster/consensus/gossip"
)

// Founder bootstraps a cluster once, when bootstrap_expect servers have met.
//
// Servers meet at different times, so two could each see enough others and bootstrap separate clusters. To prevent
// that, only the server with the smallest ID among those it sees bootstraps, and only after each chosen server has
// given it a promise. A server gives its promise to one founder at a time, and to none once it has raft state.
type Founder struct {
	ID      string // this node's ID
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
	bootstrapRetry = 500 * time.Millisecond
	// bootstrapTimeout limits one attempt. It must be well below promiseTTL.
	bootstrapTimeout = 2 * time.Second
	// promiseTTL is how long a promise binds. A founder that dies must not block all others.
	promiseTTL = 15 * time.Second
)

// Run returns when this server belongs to a cluster, whoever bootstrapped it, or when ctx ends.
func (f *Founder) Run(ctx context.Context) {
	reported := 0
	for !f.Replica.HasState() {
		members, changed := f.Members()
		chosen, waiting := f.choose(members)
		if n := len(waiting); n != reported && chosen == nil {
			f.Logger.Info("waiting for servers to form a cluster", "found", strings.Join(waiting, " "), "expected", f.Expect)
			reported = n
		}
		if chosen != nil && chosen[0].ID == f.ID {
			if err := f.bootstrap(ctx, chosen); err != nil && ctx.Err() == nil {
				f.Logger.Info("cluster not bootstrapped yet, trying again", "error", err)
			}
		}
		if wait.SleepOrWake(ctx, wait.Jitter(bootstrapRetry), changed) != nil {
			return
		}
	}
}

// choose returns the servers of the new cluster, sorted by ID, and the names of the waiting servers. chosen is nil if
// there are too few, or if one already belongs to a cluster, which will then add the others.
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

// bootstrap creates the cluster if all chosen servers give their promise.
func (f *Founder) bootstrap(ctx context.Context, chosen []consensus.Server) error {
	ctx, cancel := context.WithTimeout(ctx, bootstrapTimeout)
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

// errPromised says that a server refused its promise.
type errPromised struct{ id string }

func (e errPromised) Error() string {
	return "server " + e.id + " belongs to a cluster, or waits for another founder"
}

// Promises records which founder has this server's promise.
type Promises struct {
	HasState func() bool

	mu sync.Mutex
	to string
	at time.Time
}

// Give gives this server's promise to a founder, and reports whether that was possible.
func (p *Promises) Give(founder string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.HasState() || p.to != "" && p.to != founder && time.Since(p.at) < promiseTTL {
		return false
	}
	p.to, p.at = founder, time.Now()
	return true
}
