//go:build linux

package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// writer writes keys one by one, round-robin through the agents that are up, and records the acknowledgements.
type writer struct {
	c      *cluster
	cancel context.CancelFunc
	done   chan struct{}
	mu     sync.Mutex
	acked  []ack
	failed int
}

type ack struct {
	key string
	at  time.Time
}

// writeTimeout is long enough for a write to wait out an election.
const writeTimeout = 10 * time.Second

func (c *cluster) startWriter() *writer {
	ctx, cancel := context.WithCancel(context.Background())
	w := &writer{c: c, cancel: cancel, done: make(chan struct{})}
	go w.run(ctx)
	return w
}

func (w *writer) stop() { w.cancel(); <-w.done }

func (w *writer) run(ctx context.Context) {
	defer close(w.done)
	for i := 0; ctx.Err() == nil; i++ {
		if a := w.c.Agents[i%len(w.c.Agents)]; a.Up() {
			w.write(ctx, a, fmt.Sprintf("chaos/%d", i))
		}
		_ = wait.Sleep(ctx, 2*time.Millisecond)
	}
}

func (w *writer) write(ctx context.Context, a *fleet.Agent, key string) {
	try, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	err := w.c.Call(try, a, "PUT", "/v1/kv/"+key, "v", nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.acked = append(w.acked, ack{key, time.Now()})
	} else if ctx.Err() == nil {
		w.failed++
	}
}

// gapAfter waits until writes resume after a moment, and returns the length of the gap.
func (w *writer) gapAfter(ctx context.Context, moment time.Time) (gap time.Duration, err error) {
	err = fleet.Await(ctx, func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		var on bool
		if gap, on = longestGap(w.acked, moment); !on {
			return fmt.Errorf("nothing was written since %s", moment.Format(time.TimeOnly))
		}
		return nil
	})
	return gap, err
}

// inFlight is how long after a leader's death its committed writes may still be acknowledged.
const inFlight = 100 * time.Millisecond

// longestGap returns the longest time between acknowledgements, from the last one before moment to the first one after
// moment+inFlight. on is false until that acknowledgement exists.
func longestGap(acked []ack, moment time.Time) (longest time.Duration, on bool) {
	before := moment
	for _, a := range acked {
		if a.at.Before(moment) {
			before = a.at
			continue
		}
		longest = max(longest, a.at.Sub(before))
		if a.at.After(moment.Add(inFlight)) {
			return longest, true
		}
		before = a.at
	}
	return 0, false
}

// lostWrites counts the acknowledged keys that are missing.
func (c *cluster) lostWrites(ctx context.Context, w *writer) (int, error) {
	var keys []string
	err := fleet.Await(ctx, func(ctx context.Context) error {
		return c.Call(ctx, c.Agents[0], "GET", "/v1/kv/chaos/?keys&consistent", nil, &keys)
	})
	if err != nil {
		return 0, err
	}
	return missing(w.acked, keys), nil
}

func missing(acked []ack, keys []string) int {
	there := map[string]bool{}
	for _, k := range keys {
		there[k] = true
	}
	n := 0
	for _, a := range acked {
		if !there[a.key] {
			n++
		}
	}
	return n
}
