package rpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// A command is wrapped in a Once if it may be sent twice and is not idempotent.
func TestWhatIsWrapped(t *testing.T) {
	for _, tc := range []struct {
		name    string
		servers int
		forward bool
		command command.Command
		wrapped bool
	}{
		{"key, alone", 1, false, set("k"), false},
		{"key, cluster", 3, false, set("k"), true},
		{"key, forwarded", 3, true, set("k"), true},
		{"delete, cluster", 3, false, &command.DeleteKey{Key: []byte("k")}, true},
		{"autopilot, cluster", 3, false, &command.SetAutopilot{}, true},
		{"register, cluster", 3, false, register("n"), false},
		{"register, forwarded", 3, true, register("n"), false},
		{"deregister, forwarded", 3, true, &command.Deregister{Node: "n"}, false},
		{"batch of rows", 3, true, batch(register("n"), &command.Deregister{Node: "n"}), false},
		{"batch with a key", 3, true, batch(register("n"), set("k")), true},
		{"wrapped already", 3, true, wrapOnce(set("k"), 7), true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, tc.servers)
			from := c.nodes[0]
			if tc.forward {
				from = c.nodes[1]
			}
			res, err := c.agent(from).Apply(testwait.Context(t), tc.command)
			if err != nil {
				t.Fatal(err)
			}
			if b, ok := tc.command.(*command.Batch); ok && len(res.Batch) != len(b.Commands) {
				t.Errorf("%d outcomes for %d commands", len(res.Batch), len(b.Commands))
			}
			log := c.written()
			if len(log) != 1 {
				t.Fatalf("log has %d entries", len(log))
			}
			got, wrapped := log[0].(*command.Once)
			if wrapped != tc.wrapped {
				t.Errorf("written as %T", log[0])
			}
			if wrapped && got.ID == [16]byte{} {
				t.Error("the id is empty")
			}
		})
	}
}

// A write from any agent reaches the leader, and then shows in the writer's own state.
func TestForward(t *testing.T) {
	c := newCluster(t, 3)
	for name, f := range map[string]*Forwarder{
		"leader": c.agent(c.nodes[0]), "follower": c.agent(c.nodes[1]), "client": c.agent(nil),
		"client that errs about the leader":  c.agent(nil, fixedLeader(c.nodes[1].addr)),
		"client that knows no leader":        c.agent(nil, fixedLeader("")),
		"client with a leader long gone":     c.agent(nil, fixedLeader("127.0.0.1:1")),
		"follower that does not know itself": c.agent(c.nodes[2], func(cfg *ForwarderConfig) { cfg.Address = "" }),
	} {
		t.Run(name, func(t *testing.T) {
			res, err := f.Apply(testwait.Context(t), create(name))
			if err != nil || !res.OK {
				t.Fatalf("%+v, %v", res, err)
			}
			if p, _ := f.cfg.State().Snapshot().Pair(name); p == nil {
				t.Error("the writer does not see its write")
			}
			if res, err := f.Apply(testwait.Context(t), create(name)); err != nil || res.OK {
				t.Errorf("second create: %+v, %v", res, err)
			}
			_, err = f.Apply(testwait.Context(t), &command.SetStatus{Node: "nobody", CheckID: "c", Status: catalog.Passing})
			if catalog.CodeOf(err) != catalog.NotFound {
				t.Errorf("code %q of %v", catalog.CodeOf(err), err)
			}
		})
	}
}

// A writer waits for its own state, but only for a limited time.
func TestWriteWaitsForLocalState(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		f := c.agent(c.nodes[1])
		c.nodes[1].lags.Store(true)
		done := make(chan error, 1)
		go func() { _, err := f.Apply(testwait.Context(t), set("a")); done <- err }()
		testwait.Until(t, "written", func() bool { return len(c.written()) == 1 })
		select {
		case err := <-done:
			t.Fatalf("returned before the state had it: %v", err)
		case <-time.After(20 * time.Millisecond):
		}
		c.nodes[1].stopLagging()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		c.nodes[1].lags.Store(true)
		if _, err := f.Apply(testwait.Context(t), set("b")); err != nil {
			t.Fatalf("lag caused an error: %v", err)
		}
	})
}

// failOnce returns a fault that fires only on the first call, and a count of all calls.
func failOnce(do func(context.Context) error) (func(context.Context) error, *atomic.Int64) {
	calls := new(atomic.Int64)
	return func(ctx context.Context) error {
		if calls.Add(1) == 1 {
			return do(ctx)
		}
		return nil
	}, calls
}

// Whatever happens to the reply, the write is applied once and its first result is returned.
func TestLostReply(t *testing.T) {
	for _, tc := range []struct {
		name   string
		client bool
		lose   func(c *cluster) func(context.Context) error
	}{
		{"connection cut", true, func(c *cluster) func(context.Context) error {
			return func(context.Context) error { c.nodes[0].ln.cut(); return nil }
		}},
		{"leader does not know", true, func(*cluster) func(context.Context) error {
			return func(context.Context) error { return effectUnknown.err("leadership was lost") }
		}},
		{"leader here does not know", false, func(*cluster) func(context.Context) error {
			return func(context.Context) error { return effectUnknown.err("leadership was lost") }
		}},
		{"leader falls silent and another is elected", true, func(c *cluster) func(context.Context) error {
			return func(ctx context.Context) error {
				c.lead(c.nodes[1].addr)
				<-ctx.Done() // the caller moves to the new leader
				return ctx.Err()
			}
		}},
		{"leader dies, later one is elected", true, func(c *cluster) func(context.Context) error {
			return func(context.Context) error {
				c.lead("")
				go c.nodes[0].die()
				time.AfterFunc(50*time.Millisecond, func() { c.lead(c.nodes[2].addr) })
				return effectUnknown.err("going down")
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
				member := c.nodes[0]
				if tc.client {
					member = nil
				}
				f := c.agent(member, func(cfg *ForwarderConfig) { cfg.Attempt = time.Hour })
				lose, _ := failOnce(tc.lose(c))
				c.nodes[0].fault(faults{after: lose})
				res, err := f.Apply(testwait.Context(t), create("k"))
				if err != nil || !res.OK {
					t.Fatalf("%+v, %v", res, err)
				}
				if n := len(c.written()); n != 2 {
					t.Errorf("the command is in the log %d times: the fault did not happen", n)
				}
				p, _ := f.cfg.State().Snapshot().Pair("k")
				if p == nil || p.ModifyIndex != 1 {
					t.Errorf("applied twice: %+v", p)
				}
			})
		})
	}
}

// A command that was not wrapped before its first attempt is not retried after an unknown outcome.
func TestUnwrappedWriteIsNotRetried(t *testing.T) {
	c := newCluster(t, 1)
	c.nodes[0].fault(faults{after: func(context.Context) error { return effectUnknown.err("the disk failed") }})
	_, err := c.agent(c.nodes[0]).Apply(testwait.Context(t), set("k"))
	if !errors.Is(err, command.ErrOutcomeUnknown) || catalog.CodeOf(err) != catalog.Unavailable {
		t.Errorf("%v", err)
	}
	if n := len(c.written()); n != 1 {
		t.Errorf("written %d times", n)
	}
}

// A write waits for a leader.
func TestElection(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
		for i, f := range []*Forwarder{c.agent(c.nodes[0]), c.agent(c.nodes[1]), c.agent(nil)} {
			c.lead("")
			done := make(chan error, 1)
			go func() { _, err := f.Apply(testwait.Context(t), set(fmt.Sprint(i))); done <- err }()
			select {
			case err := <-done:
				t.Fatalf("agent %d: returned without a leader: %v", i, err)
			case <-time.After(30 * time.Millisecond):
			}
			c.lead(c.nodes[2].addr)
			if err := <-done; err != nil {
				t.Errorf("agent %d: %v", i, err)
			}
		}
	})
}

// A write that is refused as too late is sent with a new ID, unless an earlier outcome is unknown.
func TestTooLate(t *testing.T) {
	tooLate := func(context.Context) error { return effectTooLate.err("") }
	for name, from := range map[string]int{"here": 0, "forwarded": 1} {
		c := newCluster(t, 3)
		f := c.agent(c.nodes[from])
		refuse, calls := failOnce(func(ctx context.Context) error {
			c.nodes[0].append(set("meanwhile"))
			return tooLate(ctx)
		})
		c.nodes[0].fault(faults{before: refuse})
		if _, err := f.Apply(testwait.Context(t), set("k")); err != nil || calls.Load() != 2 {
			t.Errorf("%s: %v after %d attempts", name, err, calls.Load())
		}
		if o := c.written()[1].(*command.Once); o.Origin != 1 {
			t.Errorf("%s: its origin is still %d", name, o.Origin)
		}

		lose, _ := failOnce(func(context.Context) error { return effectUnknown.err("leadership was lost") })
		refuse, attempts := failOnce(func(context.Context) error { return nil })
		c.nodes[0].fault(faults{after: lose, before: func(ctx context.Context) error {
			if err := refuse(ctx); err != nil || attempts.Load() == 1 {
				return err
			}
			return tooLate(ctx)
		}})
		_, err := f.Apply(testwait.Context(t), set("k"))
		if !errors.Is(err, command.ErrOutcomeUnknown) || catalog.CodeOf(err) != catalog.Unavailable || attempts.Load() != 2 {
			t.Errorf("%s, unknown outcome: %v after %d attempts", name, err, attempts.Load())
		}
	}
}

// A client with a stale copy learns the log's index from replies to its writes, including a too-late refusal.
func TestOriginOfAClient(t *testing.T) {
	c := newCluster(t, 3)
	f := c.agent(nil)
	origins := func() (out []uint64) {
		for _, cmd := range c.written() {
			if o, is := cmd.(*command.Once); is {
				out = append(out, o.Origin)
			}
		}
		return out
	}
	for range 2 {
		if _, err := f.Apply(testwait.Context(t), set("k")); err != nil {
			t.Fatal(err)
		}
	}
	if got := origins(); !slices.Equal(got, []uint64{0, 1}) {
		t.Errorf("origins %d", got)
	}
	refuse, calls := failOnce(func(context.Context) error {
		c.nodes[0].append(set("meanwhile"))
		return effectTooLate.err("")
	})
	c.nodes[0].fault(faults{before: refuse})
	if _, err := f.Apply(testwait.Context(t), set("k")); err != nil || calls.Load() != 2 {
		t.Errorf("%v after %d attempts", err, calls.Load())
	}
	if got := origins(); !slices.Equal(got, []uint64{0, 1, 3}) {
		t.Errorf("origins %d: the second try must be of the index that the refusal came with", got)
	}
}

// An attempt that hangs ends at its timeout.
func TestAttemptIsBounded(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		hang, calls := failOnce(func(ctx context.Context) error { <-ctx.Done(); return effectUnknown.err("hanging") })
		c.nodes[0].fault(faults{after: hang})
		f := c.agent(c.nodes[1], func(cfg *ForwarderConfig) { cfg.Attempt = 50 * time.Millisecond })
		if res, err := f.Apply(testwait.Context(t), create("k")); err != nil || !res.OK || calls.Load() < 2 {
			t.Errorf("%+v, %v after %d attempts", res, err, calls.Load())
		}
	})
}

// After a timeout the error states the write's outcome exactly once.
func TestWriteTimeout(t *testing.T) {
	hang := func(ctx context.Context) error { <-ctx.Done(); return effectUnknown.err("still waiting") }
	refuse := func(context.Context) error { return effectNone.err("leadership is being handed over") }
	for _, tc := range []struct {
		name   string
		leader bool
		faults faults
		want   error
		text   string
	}{
		{"no leader", false, faults{}, command.ErrNothingWritten, "no leader"},
		{"refused", true, faults{before: refuse}, command.ErrNothingWritten, "handed over"},
		{"hanging", true, faults{before: hang}, command.ErrOutcomeUnknown, ""},
		{"unknown", true, faults{after: func(context.Context) error { return effectUnknown.err("lost") }}, command.ErrOutcomeUnknown, "lost"},
	} {
		for _, local := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, local %t", tc.name, local), func(t *testing.T) {
				inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
					if !tc.leader {
						c.lead("")
					}
					c.nodes[0].fault(tc.faults)
					from := c.nodes[1]
					if local {
						from = c.nodes[0]
					}
					ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
					defer cancel()
					_, err := c.agent(from).Apply(ctx, set("k"))
					if catalog.CodeOf(err) != catalog.Unavailable || !errors.Is(err, tc.want) || !strings.Contains(err.Error(), tc.text) {
						t.Fatalf("%v", err)
					}
					both := errors.Is(err, command.ErrNothingWritten) && errors.Is(err, command.ErrOutcomeUnknown)
					if both || strings.Count(err.Error(), tc.want.Error()) != 1 {
						t.Errorf("unclear: %v", err)
					}
				})
			})
		}
	}
}

// A single server with a full disk fails immediately. One of several forwards the write to the leader.
func TestFullDisk(t *testing.T) {
	full := errors.New("no space left on device")
	alone := newCluster(t, 1)
	alone.lead("")
	alone.nodes[0].paused = full
	_, err := alone.agent(alone.nodes[0]).Apply(t.Context(), set("k"))
	if !errors.Is(err, command.ErrNothingWritten) || !strings.Contains(err.Error(), full.Error()) {
		t.Errorf("Apply on the only server: %v", err)
	}
	if _, err := alone.agent(alone.nodes[0]).Read(t.Context(), catalog.Default); err == nil || !strings.Contains(err.Error(), full.Error()) {
		t.Errorf("Read on the only server: %v", err)
	}
	c := newCluster(t, 3)
	c.nodes[1].paused = full
	if res, err := c.agent(c.nodes[1]).Apply(t.Context(), set("k")); err != nil || !res.OK {
		t.Errorf("Apply on one of three: %+v, %v", res, err)
	}
}

// An unknown outcome stays unknown, whatever later attempts return.
func TestUnknownOutcomeSticks(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		lose, _ := failOnce(func(context.Context) error { c.lead(""); return effectUnknown.err("leadership was lost") })
		c.nodes[0].fault(faults{after: lose})
		ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		defer cancel()
		_, err := c.agent(c.nodes[1]).Apply(ctx, set("k"))
		if !errors.Is(err, command.ErrOutcomeUnknown) || errors.Is(err, command.ErrNothingWritten) || !strings.Contains(err.Error(), "no leader") {
			t.Error(err)
		}
	})
}

// A leader that refuses a write for its load or its token has written nothing. That does not hold for an earlier attempt.
func TestRefusalAfterAnUnknownOutcome(t *testing.T) {
	denied := catalog.Errorf(catalog.Denied, "Permission denied")
	busy, full, lost := catalog.Errorf(catalog.Busy, "busy"), catalog.Errorf(catalog.Full, "full"), effectUnknown.err("leadership was lost")
	for _, row := range []struct {
		first, later error
		want         catalog.Code
	}{
		{busy, nil, ""}, {busy, busy, catalog.Busy}, {full, nil, catalog.Full}, {denied, nil, catalog.Denied},
		{lost, busy, catalog.Unavailable}, {lost, full, catalog.Unavailable}, {lost, denied, catalog.Unavailable},
	} {
		inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
			var tried atomic.Bool
			c.nodes[0].fault(faults{before: func(context.Context) error {
				if tried.Swap(true) {
					return row.later
				}
				return row.first
			}})
			_, err := c.agent(nil).Apply(t.Context(), set("k"))
			if catalog.CodeOf(err) != row.want || errors.Is(err, command.ErrOutcomeUnknown) != (row.first == lost) {
				t.Errorf("%v, then %v: %v", row.first, row.later, err)
			}
		})
	}
}

// The leader gets the writer's deadline.
func TestDeadlinePropagates(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		left := make(chan time.Duration, 1)
		c.nodes[0].fault(faults{before: func(ctx context.Context) error {
			deadline, _ := ctx.Deadline()
			left <- time.Until(deadline)
			return nil
		}})
		f := c.agent(c.nodes[1], func(cfg *ForwarderConfig) { cfg.Attempt = time.Hour })
		for _, wait := range []time.Duration{time.Minute / 2, 10 * time.Minute, 0} {
			ctx, cancel := context.WithCancel(context.Background())
			want := defaultTimeout
			if wait > 0 {
				ctx, cancel = context.WithTimeout(ctx, wait)
				want = min(wait, maxWait)
			}
			if _, err := f.Apply(ctx, set("k")); err != nil {
				t.Fatal(err)
			}
			cancel()
			if got := <-left; got != want {
				t.Errorf("%v to wait, the leader has %v", wait, got)
			}
		}
	})
}

// The leader sees the writer's cancellation.
func TestCancelPropagates(t *testing.T) {
	c := newCluster(t, 2)
	began, ended := make(chan struct{}), make(chan struct{})
	c.nodes[0].fault(faults{before: func(ctx context.Context) error {
		close(began)
		<-ctx.Done()
		close(ended)
		return effectUnknown.err("given up")
	}})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { _, err := c.agent(c.nodes[1]).Apply(ctx, set("k")); done <- err }()
	<-began
	cancel()
	testwait.Receive(t, "the request to end", ended)
	if err := <-done; !errors.Is(err, command.ErrOutcomeUnknown) {
		t.Error(err)
	}
}

func TestTooLarge(t *testing.T) {
	c := newCluster(t, 2)
	huge := &command.SetKey{Key: []byte("k"), Value: make([]byte, command.MaxCommandBytes)}
	if _, err := c.agent(c.nodes[1]).Apply(testwait.Context(t), huge); catalog.CodeOf(err) != catalog.TooLarge {
		t.Error(err)
	}
	if n := len(c.written()); n != 0 {
		t.Errorf("%d commands written", n)
	}
}

func TestClosed(t *testing.T) {
	c := newCluster(t, 2)
	f := c.agent(c.nodes[1])
	c.nodes[0].fault(faults{before: func(ctx context.Context) error { f.cancel(); <-ctx.Done(); return ctx.Err() }})
	if _, err := f.Apply(testwait.Context(t), set("k")); catalog.CodeOf(err) != catalog.Unavailable {
		t.Error(err)
	}
	f.Close()
	if _, err := f.Apply(testwait.Context(t), set("k")); !errors.Is(err, command.ErrNothingWritten) {
		t.Error(err)
	}
	if _, err := f.Read(testwait.Context(t), catalog.Default); catalog.CodeOf(err) != catalog.Unavailable {
		t.Error(err)
	}
}
