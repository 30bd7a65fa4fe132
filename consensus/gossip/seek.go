package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// maxSeekDelay is the longest pause between two attempts of SeekServers, unless the interval is longer.
	maxSeekDelay = 30 * time.Second
	// seekTimeout is how long an attempt waits for the addresses to join, and then for the known servers.
	seekTimeout = 2 * time.Second
)

// SeekServers joins the current result of addrs whenever no server is alive, until ctx ends or this agent leaves.
// The pause between two attempts grows from interval.
//
// The pool retries failed members only at their old addresses. A server that was rebuilt elsewhere knows no client, so
// only a name or a cloud query leads to it.
//
// Only clients seek. A join merges two pools before either side has seen the other, and the name may have passed to
// another cluster. The smaller cluster would then withdraw, and its clients would read the other's data.
func (p *Pool) SeekServers(ctx context.Context, addrs func() []string, interval time.Duration) {
	backoff := wait.Backoff{Min: interval, Max: max(interval, maxSeekDelay)}

	for tries := 0; wait.Sleep(ctx, backoff.Delay(tries)) == nil && !p.leaving.Load(); {
		changed := p.Changed() // before the read, so that no change is missed
		if p.seesServer() {
			tries = 0
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}

		tries++
		if err := p.seekOnce(ctx, addrs()); err != nil && ctx.Err() == nil {
			p.log.throttled("join", slog.LevelWarn, "no server is alive, and no address to join answers", "try", tries, "error", err)
		}
	}
}

// seekOnce joins addrs, unless a known server still runs.
//
// A client that was cut off takes all servers for failed. When its network returns, it must not carry their pool into
// another cluster. So their silence counts only after an address has answered, which shows that the network works.
func (p *Pool) seekOnce(ctx context.Context, addrs []string) error {
	open, err := p.openAmong(ctx, addrs)
	if err != nil {
		return err
	}
	if p.regainServer(ctx) {
		return nil
	}

	_, err = p.Join(ctx, open)
	return err
}

// openAmong returns the addresses of other agents that accept a connection, or an error if there is none.
func (p *Pool) openAmong(ctx context.Context, addrs []string) (open []string, _ error) {
	targets, errs := p.resolve(ctx, addrs)

	results := make([]error, len(targets))
	var dials sync.WaitGroup
	for i, at := range targets {
		dials.Go(func() { results[i] = p.tryDial(at, seekTimeout) })
	}
	dials.Wait()

	for i, at := range targets {
		if results[i] == nil && !p.isOwnAddr(at) {
			open = append(open, at.String())
		}
	}
	if len(open) > 0 {
		return open, nil
	}

	if err := errors.Join(append(errs, results...)...); err != nil {
		return nil, fmt.Errorf("gossip: join: %w", err)
	}
	return nil, errNoAddresses
}

// regainServer reconnects to the known servers that answer a ping, and reports whether there is one.
func (p *Pool) regainServer(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, seekTimeout)
	defer cancel()

	var found atomic.Bool
	var pings sync.WaitGroup
	for _, m := range p.Servers() {
		pings.Go(func() {
			if p.Reach(ctx, m.Name) {
				found.Store(true)
				p.Reconnect(m.Name)
			}
		})
	}
	pings.Wait()

	return found.Load()
}
