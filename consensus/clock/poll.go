package clock

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
)

// Config is what a [Common] needs from its agent.
type Config struct {
	// Voters returns none on a client, which polls nobody.
	Voters func() Voters
	// Ask returns the time of the server at an address.
	Ask    func(ctx context.Context, address string) (time.Time, error)
	Beat   *wait.Beat // may be nil
	Logger *slog.Logger
}

const (
	// lookInterval separates two looks at this machine's clock, and two polls while no majority agrees with it.
	lookInterval = time.Second
	// pollInterval separates two polls while all is well.
	pollInterval = 10 * time.Second
	pollTimeout  = 1500 * time.Millisecond
	// minJump is the least change of the wall clock between two looks that counts as a jump.
	minJump = 5 * time.Second
)

// Changed returns a channel that closes when this machine's clock jumps, or a majority starts or stops to agree with it.
func (c *Common) Changed() <-chan struct{} { return c.changes.Changed() }

// Poll reads the clocks of the other voters now.
func (c *Common) Poll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	voters := c.loadVoters()

	var polls sync.WaitGroup
	for _, address := range voters.Others {
		polls.Go(func() {
			theirs, err := c.cfg.Ask(ctx, address)
			if err != nil {
				c.cfg.Logger.Debug("cannot read the clock of a server", "server", address, "error", err)
				return
			}
			c.Note(address, theirs)
		})
	}
	polls.Wait()

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.voters.equal(voters) {
		c.polled = time.Now()
	}
}

// Confirm reads the other clocks unless a majority agrees with this one. Many callers cause at most one poll a second.
//
// A server that has just started, or has just got new voters, is contradicted by nobody because it has not asked yet. Two
// of five that boot with the same wrong date would give each other certificates for it.
func (c *Common) Confirm(ctx context.Context) {
	if _, agreed := c.Now(); agreed {
		return
	}

	select {
	case c.confirming <- struct{}{}:
		defer func() { <-c.confirming }()
	case <-ctx.Done():
		return
	}

	c.loadVoters()
	if c.isPollOlder(lookInterval) {
		c.Poll(ctx)
	}
}

// isPollOlder reports whether the last poll of the present voters has at least an age.
func (c *Common) isPollOlder(age time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.polled.IsZero() || time.Since(c.polled) >= age
}

func (c *Common) loadVoters() Voters {
	voters := c.cfg.Voters()

	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.voters.equal(voters) {
		c.polled = time.Time{}
	}
	c.voters = voters
	return voters
}

func (v Voters) equal(o Voters) bool { return v.Self == o.Self && slices.Equal(v.Others, o.Others) }

// Run polls the voters and watches this machine's clock, until ctx ends.
func (c *Common) Run(ctx context.Context) {
	var wasAgreed, wasWrong bool

	for looked := time.Now(); ctx.Err() == nil; _ = c.cfg.Beat.Tick(ctx, lookInterval) {
		now := time.Now()
		jump := now.Round(0).Sub(looked.Round(0)) - now.Sub(looked)
		jumped := jump.Abs() >= minJump
		looked = now
		if jumped {
			c.cfg.Logger.Warn("the clock of this machine has jumped", "by", jump.Round(time.Second))
		}

		c.loadVoters()
		if _, agreed := c.Now(); !agreed || jumped || c.isPollOlder(pollInterval) {
			c.Poll(ctx)
		}

		wasWrong = c.report(wasWrong)
		_, agreed := c.Now()
		if jumped || agreed != wasAgreed {
			c.changes.Notify()
		}
		wasAgreed = agreed
	}
}

// report logs when this clock becomes wrong, and when that ends.
func (c *Common) report(wasWrong bool) (isWrong bool) {
	err := c.Err()
	switch {
	case err != nil && !wasWrong:
		c.cfg.Logger.Error("this server does not lead or issue certificates until its clock is set", "error", err)
	case err == nil && wasWrong:
		c.cfg.Logger.Info("no majority of the servers contradicts this server's clock any more")
	}
	return err != nil
}
