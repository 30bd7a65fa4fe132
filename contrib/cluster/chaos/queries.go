//go:build linux

package main

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"muster/contrib/cluster/fleet"
)

// querier sends DNS queries to all agents continuously.
type querier struct {
	sent    atomic.Int64
	slowest atomic.Int64 // response time in nanoseconds
	done    chan struct{}
	once    sync.Once
	workers sync.WaitGroup
	mu      sync.Mutex
	failed  []string // failures on agents that were up
	dropped []string // the same for the stable services
}

func (c *cluster) startQuerier(every time.Duration) *querier {
	q := &querier{done: make(chan struct{})}
	for _, a := range c.Agents {
		q.workers.Go(func() { q.queryAgent(a, every) })
	}
	return q
}

func (q *querier) stop() {
	q.once.Do(func() { close(q.done) })
	q.workers.Wait()
}

// queryAgent queries one agent in a loop. A query fails if it gets no records within a second, unless the agent is down
// or stopping.
func (q *querier) queryAgent(a *fleet.Agent, every time.Duration) {
	conn, err := net.Dial("udp", a.DNS())
	if err != nil {
		q.fail(a, steadyName, err)
		return
	}
	defer conn.Close()
	all := queriedNames()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for id := uint16(1); ; id++ {
		select {
		case <-q.done:
			return
		case <-tick.C:
		}
		epoch := a.Epoch()
		if !a.Up() {
			continue
		}
		sent := time.Now()
		name := all[int(id)%len(all)]
		got, err := fleet.QueryConn(conn, id, name, time.Second)
		took := time.Since(sent)
		if a.Epoch() != epoch {
			continue // it went down meanwhile
		}
		q.sent.Add(1)
		if err == nil && got != fleet.Found {
			err = errors.New(got.String())
		}
		if err != nil {
			q.fail(a, name, err)
			continue
		}
		q.observe(took)
	}
}

// observe records a response time.
func (q *querier) observe(d time.Duration) {
	for {
		slowest := q.slowest.Load()
		if int64(d) <= slowest || q.slowest.CompareAndSwap(slowest, int64(d)) {
			return
		}
	}
}

func (q *querier) fail(a *fleet.Agent, name string, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	to := &q.failed
	if name != steadyName {
		to = &q.dropped
	}
	*to = append(*to, fmt.Sprintf("%s %s, %s: %v", time.Now().Format("15:04:05.000"), a.Name, name, err))
}

// droppedCount returns the number of failed queries for stable services.
func (q *querier) droppedCount() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.dropped)
}

// truncateDropped keeps only the first n of those failures.
func (q *querier) truncateDropped(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dropped = q.dropped[:n]
}
