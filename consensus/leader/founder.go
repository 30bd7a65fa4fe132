package leader

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/consensus"
	"muster/consensus/gossip"
)

// Founder bootstraps a cluster once, when enough empty servers have met.
//
// Servers meet at different times, so two could each see enough others and bootstrap separate clusters. To prevent
// that, a server bootstraps only if the plan for those it sees names it as the founder, and only after each server in
// that plan has given it a promise. A server gives its promise to one founder at a time, and to none once it has raft state.
type Founder struct {
	ID      string // this node's ID
	Expect  int
	Dev     bool // it runs with -dev, and has join addresses instead of a number
	Replica interface {
		HasState() bool
		Bootstrap([]consensus.Server) error
	}
	// Servers returns all servers that gossip knows or remembers, and a channel that is closed when they may have changed.
	Servers  func() ([]gossip.Member, <-chan struct{})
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
	reported := ""
	for !f.Replica.HasState() {
		known, changed := f.Servers()
		plan, err := f.plan(known)

		switch {
		case err != nil:
			found := names(filter(known, isLive))
			if news := found + err.Error(); news != reported {
				f.Logger.Info("waiting for servers to form a cluster", "found", found, "expected", f.Expect, "reason", err)
				reported = news
			}
		case plan.founder == f.ID:
			if err := f.bootstrap(ctx, plan); err != nil && ctx.Err() == nil {
				f.Logger.Info("cluster not bootstrapped yet, trying again", "error", err)
			}
		}

		if wait.SleepOrWake(ctx, wait.Jitter(bootstrapRetry), changed) != nil {
			return
		}
	}
}

func (f *Founder) plan(known []gossip.Member) (founding, error) {
	if f.Dev {
		return planDevFounding(known)
	}

	return planFounding(known)
}

// bootstrap creates the cluster if all servers in the plan give their promise.
func (f *Founder) bootstrap(ctx context.Context, plan founding) error {
	ctx, cancel := context.WithTimeout(ctx, bootstrapTimeout)
	defer cancel()

	// All founders ask in the same order. Otherwise two could each hold a promise that the other needs.
	asked := slices.Concat(plan.voters, plan.rivals)
	slices.SortFunc(asked, compareIDs)
	for _, m := range asked {
		willing, err := f.ask(ctx, m)
		if err != nil {
			return err
		}
		if !willing {
			return errPromised{m.Name}
		}
	}

	// Gossip tells of servers one by one, so the plan may predate the news of a cluster.
	known, _ := f.Servers()
	if _, err := f.plan(known); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	var voters []consensus.Server
	for _, m := range slices.SortedFunc(slices.Values(plan.voters), compareIDs) {
		voters = append(voters, consensus.Server{ID: m.ID, Address: m.RPC.String(), Voter: true})
	}

	return f.Replica.Bootstrap(voters)
}

func (f *Founder) ask(ctx context.Context, m gossip.Member) (bool, error) {
	if m.ID == f.ID {
		return f.Promises.Give(f.ID), nil
	}

	return f.Ask(ctx, m.RPC.String(), f.ID)
}

// errPromised says that a server refused its promise.
type errPromised struct{ name string }

func (e errPromised) Error() string {
	return "server " + e.name + " knows of a cluster, or waits for another founder"
}

// Promises records which founder has this server's promise.
type Promises struct {
	HasState func() bool
	// Known returns the servers in gossip, of which the founder may know fewer. It is set on a server without
	// bootstrap_expect; see [checkNoData].
	Known func() []gossip.Member

	mu sync.Mutex
	to string
	at time.Time
}

// Give gives this server's promise to a founder, and reports whether that was possible.
func (p *Promises) Give(founder string) bool {
	if p.Known != nil && checkNoData(p.Known()) != nil {
		return false
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.HasState() || p.to != "" && p.to != founder && time.Since(p.at) < promiseTTL {
		return false
	}
	p.to, p.at = founder, time.Now()
	return true
}
