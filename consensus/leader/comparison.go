package leader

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

	"muster/catalog/state"
	"muster/consensus"
)

const (
	compareEvery = time.Minute
	// compareAgain is the pause after a round that found a difference, or too few servers to compare with.
	compareAgain = 3 * time.Second
	// compareTime bounds a round. A follower may need a moment to reach the index that it is asked about.
	compareTime = 3 * time.Second
	// outvotedRounds is how often in a row a majority must have agreed on other data before a server withdraws.
	outvotedRounds = 3
)

// DifferenceRemedy is what the log of a server says to do if its data differs from that of the others.
const DifferenceRemedy = "it may hold acknowledged writes that the others lack: run `muster doctor` here before you remove any data"

// Comparison compares the data of this server with that of the voters. Every server does so and judges only itself, so the leader is
// judged like the others.
type Comparison struct {
	Node    string // id of this server
	State   *state.State
	Servers func() []consensus.Server
	// LeaderWatch returns a channel that is closed when this server loses or finds a leader.
	LeaderWatch func() (leader string, changed <-chan struct{})
	// Ask returns the digest that the server at an address had at an index. It is not ok if the server does not tell.
	Ask func(ctx context.Context, address string, index uint64) (d state.Digest, ok bool)
	// Name returns the name of a server, by its id; "" if gossip has not met it.
	Name func(id string) string
	// Withdraw takes this server out of the cluster and reports whether it did.
	Withdraw func(cause error) bool
	Logger   *slog.Logger

	difference atomic.Pointer[string]
	outvoted   int      // rounds in a row
	minority   []string // servers that differed from this one and its majority in the last round
}

// Difference says from whom the data of this server differs, "" if nothing is known of that or a majority has the same.
func (c *Comparison) Difference() string {
	if text := c.difference.Load(); text != nil {
		return *text
	}
	return ""
}

// Run compares at once, whenever the leader changes, and once a minute. It returns when ctx ends or this server has withdrawn.
func (c *Comparison) Run(ctx context.Context) {
	for ctx.Err() == nil {
		_, changed := c.LeaderWatch()
		t := c.round(ctx)
		if ctx.Err() != nil {
			return
		}
		if cause := c.judge(t); cause != nil && c.Withdraw(cause) {
			return
		}
		if !wait(ctx, time.After(compareAgain)) || !t.confirmed() {
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(compareEvery - compareAgain):
		}
	}
}

// tally is what the voters held at one index.
type tally struct {
	index  uint64
	voters int
	same   int                 // voters with the digest of this server, itself included
	others map[uint64][]string // names of the voters with other digests, by digest
	heard  bool                // another voter told a digest that can be compared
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

// differing returns the names of the voters with other data, in order.
func (t tally) differing() (all []string) {
	for _, names := range t.others {
		all = append(all, names...)
	}
	slices.Sort(all)
	return all
}

// round asks all voters for their digests at the index of this server.
func (c *Comparison) round(ctx context.Context) tally {
	own, ok := c.State.DigestAt(c.State.Applied())
	if !ok {
		return tally{}
	}
	ctx, cancel := context.WithTimeout(ctx, compareTime)
	defer cancel()
	voters := slices.DeleteFunc(slices.Clone(c.Servers()), func(s consensus.Server) bool { return !s.Voter })
	digests := make([]*state.Digest, len(voters)) // nil: none that can be compared
	var asking sync.WaitGroup
	for i, s := range voters {
		if s.ID == c.Node {
			digests[i] = &own
			continue
		}
		asking.Go(func() {
			if d, ok := c.Ask(ctx, s.Address, own.Index); ok && own.Comparable(d) {
				digests[i] = &d
			}
		})
	}
	asking.Wait()
	t := tally{index: own.Index, voters: len(voters), others: map[uint64][]string{}}
	for i, d := range digests {
		switch {
		case d == nil:
			continue
		case d.Sum == own.Sum:
			t.same++
		default:
			t.others[d.Sum] = append(t.others[d.Sum], cmp.Or(c.Name(voters[i].ID), voters[i].Address))
		}
		t.heard = t.heard || voters[i].ID != c.Node
	}
	return t
}

// judge takes note of a round. It returns why this server should withdraw, or nil.
func (c *Comparison) judge(t tally) error {
	if !t.heard && !t.confirmed() {
		return nil // nothing new is known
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
			"majority", t.outvoted(), "remedy", DifferenceRemedy)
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
