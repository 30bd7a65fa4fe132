// Package divergence finds out whether a server's data differs from the cluster's, where raft cannot tell. A [Comparison]
// compares digests, and a [LineageWatch] the lineages that servers publish in gossip. Both withdraw the server; see
// [consensus.Withdrawal].
package divergence

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus"
)

const (
	compareInterval = time.Minute
	// compareRetry is the pause after a round that found a difference or too few servers.
	compareRetry = 3 * time.Second
	// compareTimeout limits a round. A follower may need a moment to reach the requested index.
	compareTimeout = 3 * time.Second
	// outvotedRounds is in how many consecutive rounds a majority must agree on other data before a server withdraws.
	outvotedRounds = 3
)

// Replica is this server's [consensus.Replica].
type Replica interface {
	Servers() []consensus.Server
	LeaderWatch() (leader string, changed <-chan struct{})
	Withdraw(consensus.Reason, error)
	Diverged() error
}

// Peers reaches the other servers.
type Peers interface {
	// Digest returns the digest that the server at an address had at an index. ok is false if the server does not provide it.
	Digest(ctx context.Context, address string, index uint64) (d state.Digest, ok bool)
}

// Members is what gossip knows.
type Members interface {
	// NameOf returns the name of the member with an ID, or "".
	NameOf(id string) string
}

// Comparison compares this server's data with that of the voters. Every server runs it and evaluates only itself, so the
// leader is checked like any other.
type Comparison struct {
	Node    string // this server's ID
	State   *state.State
	Replica Replica
	Peers   Peers
	Members Members
	// AlertOnly reports whether a server that is outvoted only logs that. A reload can change it.
	AlertOnly func() bool
	Logger    *slog.Logger

	difference atomic.Pointer[string]
	outvoted   int      // consecutive rounds
	minority   []string // servers that differed from this server's majority in the last round
}

// Difference says whose data differs from this server's. It is "" if no difference is known, or a majority agrees with
// this server.
func (c *Comparison) Difference() string {
	if err := c.Replica.Diverged(); err != nil {
		return err.Error()
	}
	if text := c.difference.Load(); text != nil {
		return *text
	}
	return ""
}

// Withdraw withdraws this server, unless it only alerts. It reports whether it did.
func (c *Comparison) Withdraw(cause error) bool {
	if c.AlertOnly() {
		return false
	}
	c.Replica.Withdraw(consensus.Diverged, cause)
	return true
}

// Run compares immediately, whenever the leader changes, and once a minute. It returns when ctx ends or this server has
// withdrawn.
func (c *Comparison) Run(ctx context.Context) {
	for ctx.Err() == nil && c.Replica.Diverged() == nil {
		_, changed := c.Replica.LeaderWatch()
		t := c.round(ctx)
		if ctx.Err() != nil {
			return
		}
		if cause := c.evaluate(t); cause != nil && c.Withdraw(cause) {
			return
		}
		if wait.Sleep(ctx, compareRetry) != nil || !t.confirmed() {
			continue
		}
		_ = wait.SleepOrWake(ctx, compareInterval-compareRetry, changed) // the loop checks ctx
	}
}

// tally counts the voters' digests at one index.
type tally struct {
	index  uint64
	voters int
	same   int                 // voters with this server's digest, including itself
	others map[uint64][]string // names of the voters with other digests, by digest
	heard  bool                // another voter sent a comparable digest
}

// confirmed reports whether a majority has the data of this server.
func (t tally) confirmed() bool { return 2*t.same > t.voters }

// outvoted reports whether a majority agrees on other data.
func (t tally) outvoted() bool {
	for _, names := range t.others {
		if 2*len(names) > t.voters {
			return true
		}
	}
	return false
}

// differing returns the sorted names of the voters with other data.
func (t tally) differing() (all []string) {
	for _, names := range t.others {
		all = append(all, names...)
	}
	slices.Sort(all)
	return all
}

// round asks all voters for their digests at this server's index.
func (c *Comparison) round(ctx context.Context) tally {
	own, ok := c.State.DigestAt(c.State.Applied())
	if !ok {
		return tally{}
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	voters := slices.DeleteFunc(slices.Clone(c.Replica.Servers()), func(s consensus.Server) bool { return !s.Voter })
	digests := make([]*state.Digest, len(voters)) // nil if missing or not comparable
	var polls sync.WaitGroup
	for i, s := range voters {
		if s.ID == c.Node {
			digests[i] = &own
			continue
		}
		polls.Go(func() {
			if d, ok := c.Peers.Digest(ctx, s.Address, own.Index); ok && own.Comparable(d) {
				digests[i] = &d
			}
		})
	}
	polls.Wait()
	t := tally{index: own.Index, voters: len(voters), others: map[uint64][]string{}}
	for i, d := range digests {
		switch {
		case d == nil:
			continue
		case d.Sum == own.Sum:
			t.same++
		default:
			t.others[d.Sum] = append(t.others[d.Sum], cmp.Or(c.Members.NameOf(voters[i].ID), voters[i].Address))
		}
		t.heard = t.heard || voters[i].ID != c.Node
	}
	return t
}

// evaluate records the result of a round. It returns why this server should withdraw, or nil.
func (c *Comparison) evaluate(t tally) error {
	if !t.heard && !t.confirmed() {
		return nil // no new information
	}
	names := t.differing()
	c.Logger.Debug("data compared with the voters", "index", t.index, "voters", t.voters, "same", t.same, "other", len(names))
	if t.confirmed() || len(names) == 0 {
		if c.difference.Swap(nil) != nil {
			c.Logger.Info("data of this server no longer differs from that of the other servers", "index", t.index)
		}
		if len(names) > 0 && !slices.Equal(names, c.minority) {
			c.Logger.Warn("data of other servers differs from that of the majority; run `muster doctor` on them", "servers", strings.Join(names, ", "), "index", t.index)
		}
		c.outvoted, c.minority = 0, names
		return nil
	}
	text := "its data differs from that of " + strings.Join(names, ", ")
	if was := c.difference.Swap(&text); was == nil || *was != text {
		c.Logger.Error("data of this server differs from that of other servers", "servers", strings.Join(names, ", "), "index", t.index,
			"majority", t.outvoted(), "remedy", consensus.DivergenceRemedy)
	}
	if !t.outvoted() {
		c.outvoted = 0
		return nil
	}
	if c.outvoted++; c.outvoted < outvotedRounds {
		return nil
	}
	return fmt.Errorf("%s at index %d", text, t.index)
}
