package incidents

import (
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/metrics"
	"muster/probes"
)

// Muster checks instances with muster's real code. The zero value is the default check.
type Muster struct {
	Check    catalog.CheckDefinition // further keys of each check
	Settings health.Settings
}

// checkMetrics is shared, because a registry takes longer to build than an incident to play.
var checkMetrics = sync.OnceValue(func() *metrics.Checks { return metrics.New(metrics.Build{}).Checks })

// Play is a [Policy]. It sleeps through the incident, so call it in virtual time.
func (m Muster) Play(in *Incident) Outcome {
	h := newHost(in)
	c := &checkRows{Muster: m, host: h, rows: make([]catalog.Check, len(in.faults))}
	for n := range c.rows {
		c.rows[n] = catalog.Check{ServiceID: strconv.Itoa(n), Status: catalog.Passing}
	}

	runner := probes.New(probes.Config{
		Report: c.report, Network: h, WatchListeners: true, MaxInitialDelay: time.Nanosecond,
		Logger: slog.New(slog.DiscardHandler), Metrics: checkMetrics(),
	})
	for n := range c.rows {
		def := m.Check
		def.ID = strconv.Itoa(n)
		def.HTTP = fmt.Sprintf("http://%s/", addressOf(n))
		def.Status = catalog.Passing

		register := func() { runner.Change([]catalog.CheckDefinition{def}, nil, nil) }
		time.AfterFunc(in.firstProbe(n, sec)-start, register)
	}

	time.Sleep(in.window - start)
	runner.Close()

	h.mu.Lock()
	defer h.mu.Unlock()
	return h.world.finish()
}

// checkRows stands for the catalog. It has the row of each instance's check.
type checkRows struct {
	Muster
	host *host
	rows []catalog.Check // guarded by host.mu
}

// report stores a result, and publishes the answer if that may have changed.
func (c *checkRows) report(checkID string, res health.Result) error {
	n, err := strconv.Atoi(checkID)
	if err != nil {
		return err
	}

	c.host.mu.Lock()
	defer c.host.mu.Unlock()

	was := c.rows[n]
	row := &c.rows[n]
	row.Status = res.Status
	row.Condition = res.Condition
	row.LateCause = res.LateCause

	now := c.host.now()
	if row.Status != was.Status && now >= 0 {
		c.host.world.outcome.StatusChanges++
	}
	if health.Confirmed(row) && !health.Confirmed(&was) && now >= 0 {
		c.host.world.outcome.Confirmed++
	}
	if row.Status != was.Status || !health.SameConditionInDNS(row, &was) {
		c.publish(now + propagation)
	}
	return nil
}

func (c *checkRows) publish(from time.Duration) {
	groups := make([]health.Group, len(c.rows))
	for n := range c.rows {
		groups[n] = health.Group{Instance: health.Of(nil, []*catalog.Check{&c.rows[n]}, nil), Count: 1}
	}

	service := health.Survey(groups, false, c.Settings)
	c.host.world.publish(from, func(n int) bool { return service.Decide(groups[n].Instance).In() })
}
