package clock

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	year   = 365 * 24 * time.Hour
	silent = time.Duration(1) // a server that does not answer
)

// among returns the clock of a voter. ahead says how far the clock of each other voter is ahead.
func among(count int, ahead func(server int) time.Duration) *Common {
	voters := Voters{Self: true}
	for i := range count {
		voters.Others = append(voters.Others, strconv.Itoa(i))
	}

	ask := func(_ context.Context, address string) (time.Time, error) {
		server, _ := strconv.Atoi(address)
		if ahead(server) == silent {
			return time.Time{}, errors.New("connection refused")
		}
		return time.Now().Add(ahead(server)), nil
	}
	return New(Config{Voters: func() Voters { return voters }, Ask: ask, Logger: slog.New(slog.DiscardHandler)})
}

func TestAgreement(t *testing.T) {
	for _, row := range []struct {
		name       string
		others     []time.Duration
		agreed     bool
		now        time.Duration // from this machine's time
		correction time.Duration
		deviation  time.Duration
	}{
		{name: "a single server", agreed: true},
		{name: "all agree", others: []time.Duration{0, 0}, agreed: true},
		{name: "another server is ahead", others: []time.Duration{year, 0}, agreed: true},
		{name: "another server is behind", others: []time.Duration{-year, 0}, agreed: true},
		{name: "one is silent", others: []time.Duration{silent, 0}, agreed: true},
		{name: "two of five are wrong alike", others: []time.Duration{year, year, 0, 0}, agreed: true},
		{name: "this one is five minutes ahead", others: []time.Duration{-5 * time.Minute, -5 * time.Minute}, agreed: true, now: -5 * time.Minute, deviation: 5 * time.Minute},
		{name: "of two close clocks, the earlier counts", others: []time.Duration{time.Minute}, agreed: true},
		{name: "this one is ahead", others: []time.Duration{-year, -year}, correction: -year, deviation: year},
		{name: "this one is behind", others: []time.Duration{time.Hour, time.Hour}, correction: time.Hour, deviation: -time.Hour},
		{name: "two servers differ", others: []time.Duration{-year}, deviation: year},
		{name: "three servers differ", others: []time.Duration{-time.Hour, year}, deviation: -year},
		{name: "one differs, and one is silent", others: []time.Duration{year, silent}, deviation: -year},
		{name: "most are silent", others: []time.Duration{silent, silent}},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := among(len(row.others), func(server int) time.Duration { return row.others[server] })
				if _, agreed := c.Now(); agreed {
					t.Error("the time is agreed before the voters are known")
				}

				c.Poll(t.Context())
				if now, agreed := c.Now(); agreed != row.agreed || time.Until(now) != row.now {
					t.Errorf("Now is %v ahead and agreed is %v, want %v and %v", time.Until(now), agreed, row.now, row.agreed)
				}
				if got := c.Correction(); got != row.correction || (c.Err() != nil) != (got != 0) {
					t.Errorf("the correction is %v with the error %v, want %v", got, c.Err(), row.correction)
				}
				if got, _ := c.Deviation(); got != row.deviation {
					t.Errorf("the deviation is %v, want %v", got, row.deviation)
				}
			})
		})
	}
}

func TestRunFollowsTheOtherClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := among(2, func(int) time.Duration { return time.Duration(ahead.Load()) })
		go c.Run(t.Context())

		for _, step := range []struct {
			name          string
			ahead, within time.Duration
			agreed        bool
		}{
			{"all agree", 0, lookInterval, true},
			{"the others jump", year, pollInterval, false},
			{"they come back", 0, lookInterval, true},
			{"they fall silent", silent, readingLifetime + lookInterval, false},
		} {
			changed := c.Changed()
			ahead.Store(int64(step.ahead))
			time.Sleep(step.within)
			synctest.Wait()

			if _, agreed := c.Now(); agreed != step.agreed {
				t.Errorf("%s: agreed is %v", step.name, agreed)
			}
			if step.name == "all agree" {
				continue // Run may have come first
			}
			select {
			case <-changed:
			default:
				t.Errorf("%s: nobody is told", step.name)
			}
		}
	})
}

// jump does to the readings what a jump of this machine's wall clock does.
func (c *Common) jump(by time.Duration) {
	for address, r := range c.readings {
		r.theirs = r.theirs.Add(-by)
		c.readings[address] = r
	}
}

func TestTwoClocksThatAreWrongInTurnAreNoMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		others := []time.Duration{year, 0}
		c := among(2, func(server int) time.Duration { return others[server] })
		c.Poll(t.Context())

		c.jump(year)
		if _, agreed := c.Now(); agreed {
			t.Error("a reading from before the jump confirms this clock")
		}

		others = []time.Duration{silent, -year}
		c.Poll(t.Context())
		if _, agreed := c.Now(); agreed {
			t.Error("a server that is off confirms this clock")
		}

		others = []time.Duration{0, -year}
		c.Poll(t.Context())
		if _, agreed := c.Now(); !agreed {
			t.Error("a new reading does not count")
		}
	})
}

func TestConfirmAsksOnceBeforeItTrustsThisClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := among(4, func(server int) time.Duration { return []time.Duration{0, year, year, year}[server] })

		var asked atomic.Int64
		ask := c.cfg.Ask
		c.cfg.Ask = func(ctx context.Context, address string) (time.Time, error) {
			asked.Add(1)
			return ask(ctx, address)
		}

		for range 100 {
			c.Confirm(t.Context())
		}
		if c.Err() == nil || asked.Load() != 4 {
			t.Errorf("the error is %v after %d questions, want one after 4", c.Err(), asked.Load())
		}
	})
}

func TestRunReadsANewVoterAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var grown atomic.Bool
		c := among(2, func(int) time.Duration { return 0 })
		all := c.cfg.Voters()
		c.cfg.Voters = func() Voters {
			if grown.Load() {
				return all
			}
			return Voters{Self: true, Others: all.Others[:1]}
		}
		go c.Run(t.Context())
		synctest.Wait()

		grown.Store(true)
		time.Sleep(lookInterval)
		synctest.Wait()
		if known := c.Others(); len(known) != 2 {
			t.Errorf("it knows only %v", known)
		}
	})
}
