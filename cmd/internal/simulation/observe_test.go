package simulation

import (
	"slices"
	"time"

	"muster/cmd/internal/simulation/model"
)

// pollInterval is the mean time between two queries to each agent.
const pollInterval = 200 * time.Millisecond

// witnessSeconds is how long the same agent is asked about everything. So its cache is full when things change.
const witnessSeconds = 30

// observe lets time pass, and checks the answers of all agents meanwhile.
func (c *cluster) observe(d time.Duration) {
	for until := time.Now().Add(d); time.Now().Before(until); {
		before := time.Now()
		time.Sleep(min(time.Until(until), time.Duration(c.rng.Int64N(int64(2*pollInterval)))))
		c.world.Advance()
		c.requireRunning()
		observers := c.observers()
		for _, h := range observers {
			c.checkAnswer(h, c.someQuestion(h), way{transport: "udp"})
		}
		if len(observers) > 0 && !before.Truncate(time.Second).Equal(time.Now().Truncate(time.Second)) {
			c.examine(observers[time.Now().Unix()/witnessSeconds%int64(len(observers))])
			c.checkWatchers()
		}
		if len(observers) > 0 {
			c.spotCheck(observers[c.rng.IntN(len(observers))])
		}
		if !before.Truncate(flushInterval).Equal(time.Now().Truncate(flushInterval)) {
			for _, h := range c.hosts {
				h.flush()
			}
		}
	}
}

// observeUntil waits for a condition as long as a restart can delay it, and reports whether it holds.
func (c *cluster) observeUntil(holds func() bool) bool {
	for deadline := time.Now().Add(model.HealTime + model.MoveTime); !holds() && time.Now().Before(deadline); {
		c.observe(pollInterval)
	}
	return holds()
}

// examine asks the witness about everything: each second while a step takes effect, and seldom after that.
func (c *cluster) examine(witness *host) {
	switch {
	case time.Since(c.stepped) < 2*time.Second:
		c.askAboutAll(witness)
		c.askAboutParts(witness)
		c.checkEverything(witness)
	case time.Now().Unix()%3 == 0:
		c.askAboutAll(witness)
	}
}

// checkStep makes the checks that compare the cluster with its own past. It runs after every step, because the next
// change may cover up what one has left out.
func (c *cluster) checkStep() {
	c.log.requireNoAlarm()
	c.followZones()
	c.checkIndexes("servers")
	c.checkIndexes("clients")
	for _, h := range c.observers() {
		c.checkNameServers(h)
	}
}

// spotCheck sometimes makes one of the more expensive checks.
func (c *cluster) spotCheck(h *host) {
	switch roll := c.rng.IntN(40); {
	case roll < 3:
		c.compareWays(h, c.someQuestion(h))
	case roll == 3:
		c.checkRecursion(h)
	case roll == 12 || roll == 13:
		c.checkClosed(h)
	case !c.world.Calm() || !c.world.Current(h.Label):
	case roll == 4 && h.Server && c.Transfers:
		c.checkTransfer(h)
	case roll < 10 && c.homeAgent(h.Label) != nil:
		c.checkLocks(h)
	case roll < 12 && c.homeAgent(h.Label) != nil:
		c.rememberMoment(h)
	case roll >= 20:
		c.checkRead(h)
	}
}

func (c *cluster) requireRunning() {
	for _, h := range c.hosts {
		if h.agent == nil {
			continue
		}
		select {
		case <-h.agent.Done():
			broken("an agent does not stop by itself", "%s: %v", h.Label, h.agent.Close())
		default:
		}
	}
}

// observers returns the agents that answer DNS. An open client gets no catalog without a certificate.
func (c *cluster) observers() []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return !h.answers() || h.open() && !c.TLS })
}
