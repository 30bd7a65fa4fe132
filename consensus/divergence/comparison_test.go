package divergence

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus"
)

// fakeServer is one server's view of a cluster that runComparisons describes.
type fakeServer struct {
	servers  []consensus.Server
	states   []*state.State
	kinds    []string
	diverged error
}

func (s *fakeServer) Servers() []consensus.Server              { return s.servers }
func (s *fakeServer) LeaderWatch() (string, <-chan struct{})   { return "", nil }
func (s *fakeServer) Withdraw(_ consensus.Reason, cause error) { s.diverged = cause }
func (s *fakeServer) Diverged() error                          { return s.diverged }
func (s *fakeServer) NameOf(id string) string                  { return strings.ToUpper(id) }

func (s *fakeServer) Digest(ctx context.Context, address string, index uint64) (state.Digest, bool) {
	k := int(address[0] - 'a')
	d, ok := s.states[k].AwaitDigest(ctx, index)
	d.Version += strings.Count(s.kinds[k], "v")
	return d, ok && !strings.Contains(s.kinds[k], "-")
}

// runComparisons runs the comparisons of servers a, b, c, ... for five minutes of constant writes, with each server at
// another index. It returns the result for each: "ok", "differs" or "withdrew".
//
// A server is described by its initial data and these flags: "-" does not answer, "^" is at another level, "v" has
// another digest version, "?" has no vote, "!" only alerts.
func runComparisons(t *testing.T, described string) string {
	ctx, cancel := context.WithCancel(t.Context())
	kinds := strings.Fields(described)
	var servers []consensus.Server
	var states []*state.State
	for i, kind := range kinds {
		servers = append(servers, consensus.Server{ID: string(rune('a' + i)), Address: string(rune('a' + i)), Voter: !strings.Contains(kind, "?")})
		s := state.New()
		s.ApplyAll([]state.LogEntry{
			{Index: 1, Command: &command.SetLevel{Level: 1 + strings.Count(kind, "^")}},
			{Index: 2, Command: &command.SetKey{Key: []byte(kind[:1])}},
		})
		states = append(states, s)
	}
	var running sync.WaitGroup
	results := slices.Repeat([]string{"ok"}, len(kinds))
	for i, kind := range kinds {
		running.Go(func() {
			for index := uint64(3); wait.Sleep(ctx, 100*time.Millisecond+time.Duration(i)*10*time.Microsecond) == nil; index++ {
				_, _ = states[i].Apply(index, &command.SetKey{Key: []byte("counter"), Flags: index})
			}
		})
		if strings.ContainsAny(kind, "-v") {
			continue
		}
		s := &fakeServer{servers: servers, states: states, kinds: kinds}
		c := &Comparison{
			Node: servers[i].ID, State: states[i], Replica: s, Peers: s, Members: s, Logger: slog.New(slog.DiscardHandler),
			AlertOnly: func() bool { return strings.Contains(kind, "!") },
		}
		running.Go(func() {
			switch c.Run(ctx); {
			case ctx.Err() == nil:
				results[i] = "withdrew"
			case c.Difference() != "":
				results[i] = "differs"
			}
		})
	}
	time.Sleep(5 * time.Minute)
	cancel()
	running.Wait()
	return strings.Join(results, " ")
}

func TestComparison(t *testing.T) {
	for servers, want := range map[string]string{
		"x":          "ok",
		"x x x":      "ok ok ok",
		"y x x":      "withdrew ok ok",
		"x x y":      "ok ok withdrew",
		"y! x x":     "differs ok ok",
		"y x":        "differs differs",
		"y x x-":     "differs differs ok",
		"x y z":      "differs differs differs",
		"y x x? x?":  "differs differs differs differs",
		"x x x y?":   "ok ok ok withdrew",
		"y y x x x":  "withdrew withdrew ok ok ok",
		"y x x x- z": "differs differs differs ok differs",
		"y x^ x^":    "ok ok ok",
		"y xv xv":    "ok ok ok",
	} {
		t.Run(servers, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := runComparisons(t, servers); got != want {
					t.Errorf("%s, want %s", got, want)
				}
			})
		})
	}
}

func TestWithdrawalNeedsRepeatedMajorities(t *testing.T) {
	rounds := map[rune]tally{
		'o': {voters: 3, same: 1, heard: true, others: map[uint64][]string{1: {"B", "C"}}}, // outvoted
		'd': {voters: 3, same: 1, heard: true, others: map[uint64][]string{1: {"B"}}},      // differs, without a majority
		's': {voters: 3, same: 3, heard: true},                                             // same
		'.': {voters: 3, same: 1},                                                          // nobody answers
	}
	for sequence, want := range map[string]string{
		"oo":    `"its data differs from that of B, C", <nil>`,
		"ooo":   `"its data differs from that of B, C", its data differs from that of B, C at index 0`,
		"o.o.o": `"its data differs from that of B, C", its data differs from that of B, C at index 0`,
		"oodoo": `"its data differs from that of B, C", <nil>`,
		"ooso":  `"its data differs from that of B, C", <nil>`,
		"d.":    `"its data differs from that of B", <nil>`,
		"oos":   `"", <nil>`,
	} {
		c := &Comparison{Replica: &fakeServer{}, Logger: slog.New(slog.DiscardHandler)}
		var cause error
		for _, r := range sequence {
			cause = c.evaluate(rounds[r])
		}
		if got := fmt.Sprintf("%q, %v", c.Difference(), cause); got != want {
			t.Errorf("%s: %s, want %s", sequence, got, want)
		}
	}
}
