package simulation

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	hostdisk "github.com/shirou/gopsutil/v4/disk"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/simulation/history"
)

var (
	searchTime = flag.Duration("search", 0, "let TestSearch try seeds for this long")
	firstSeed  = flag.Uint64("seed", 0, "the first seed of TestSearch; 0 draws one")
	seedCount  = flag.Uint64("seeds", 1, "how many seeds TestSearch tries at least")
	shrinkTime = flag.Duration("shrink", 2*time.Minute, "how long to shorten a plan that fails")
	keepGoing  = flag.Bool("keep-going", false, "let TestSearch continue after a failure")
)

// TestMain trades memory for time, because the agents of a run are short-lived.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	os.Exit(m.Run())
}

// TestScenarios runs the plans in testdata. Every step must fit.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.plan")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".plan"), func(t *testing.T) {
			if strings.Contains(file, "weather-") && (testing.Short() || raceEnabled()) {
				t.Skip("the table of faults takes too long; it runs without -short and -race")
			}
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			p, err := parsePlan(string(text))
			if err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			switch r := execute(t, p); {
			case r.failure != nil:
				report(t, p, r)
			case r.skipped > 0:
				t.Errorf("%d steps do not fit; the log is %s", r.skipped, keep(t, p, r))
			}
		})
	}
}

// TestSeeds runs a few fixed seeds.
func TestSeeds(t *testing.T) {
	seeds := uint64(6)
	if testing.Short() || raceEnabled() {
		seeds = 2
	}
	var total stats
	for seed := range seeds {
		trySeed(t, seed+1, &total)
	}
	if t.Log(total); total.exact == 0 || total.operations == 0 || total.holds == 0 {
		t.Error("the runs check nothing")
	}
}

// TestSearch tries one seed after another.
func TestSearch(t *testing.T) {
	seed := *firstSeed
	switch {
	case seed == 0 && *searchTime == 0:
		t.Skip("needs -search or -seed")
	case seed == 0:
		seed = rand.Uint64N(1e12)
	}
	var total stats
	for first, began := seed, time.Now(); ; seed++ {
		trySeed(t, seed, &total)
		if time.Since(began) >= *searchTime && seed+1-first >= *seedCount || t.Failed() && !*keepGoing {
			t.Logf("seeds %d to %d in %v: %v", first, seed, time.Since(began).Round(time.Second), total)
			return
		}
	}
}

func (s stats) String() string {
	return fmt.Sprintf("%v of virtual time, %d steps (%d more skipped), %d answers (%d with one right value), %d operations on keys, %d locks held, %d histories undecided, %d past moments (%d more unknown)",
		s.virtual.Round(time.Second), s.steps, s.skipped, s.answers, s.exact, s.operations, s.holds, s.undecided, s.past, s.pastUnknown)
}

func trySeed(t *testing.T, seed uint64, total *stats) {
	t.Run(fmt.Sprint(seed), func(t *testing.T) {
		p := draw(seed)
		r := execute(t, p)
		*total = stats{
			total.steps + r.steps, total.skipped + r.skipped, total.answers + r.answers, total.exact + r.exact,
			total.operations + r.operations, total.holds + r.holds, total.undecided + r.undecided,
			total.past + r.past, total.pastUnknown + r.pastUnknown, total.virtual + r.virtual,
		}
		if r.failure != nil {
			p, r = shrink(p, r, func(p plan) result { return execute(t, p) })
			report(t, p, r)
		}
	})
}

// result is how a run ended.
type result struct {
	stats
	failure *violation
	log     string
}

// hangTime is how long a virtual second may take in real time.
const hangTime = 3 * time.Minute

// watchClock ends the process with the stacks of all goroutines if virtual time stands still.
func watchClock(ticks *atomic.Int64, ended <-chan struct{}, keepLog func() string) {
	for {
		before := ticks.Load()
		select {
		case <-ended:
			return
		case <-time.After(hangTime):
		}
		if ticks.Load() == before {
			debug.SetTraceback("all")
			panic("virtual time stands still: a goroutine spins, or waits for a mutex whose holder sleeps; the log is " + keepLog())
		}
	}
}

// execute runs a plan in virtual time.
func execute(t *testing.T, p plan) result {
	dir, err := os.MkdirTemp(memoryDir(), "muster-simulation-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	log := &runLog{}
	var ticks atomic.Int64 // virtual seconds
	ended := make(chan struct{})
	go watchClock(&ticks, ended, func() string { return keep(t, p, result{log: log.String()}) })
	var c *cluster
	var failure *violation
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
		go func() {
			for wait.Sleep(t.Context(), time.Second) == nil {
				ticks.Add(1)
			}
		}()
		c = newCluster(p.setup, dir, log)
		failure = c.run(p.steps)
	})
	close(ended)
	for _, h := range c.histories {
		operations, holds := h.Operations()
		c.stats.operations, c.stats.holds = c.stats.operations+operations, c.stats.holds+holds
		if err := h.Check(); errors.Is(err, history.ErrUndecided) {
			c.stats.undecided++
		} else if err != nil && failure == nil {
			failure = &violation{"keys are linearizable, and a lock has one holder", err.Error()}
		}
	}
	return result{c.stats, failure, log.String()}
}

// memoryDir returns a directory in memory, where fsync takes no real time, or "" for the default.
func memoryDir() string {
	if usage, err := hostdisk.Usage("/dev/shm"); err == nil && usage.Free > 1<<30 {
		return "/dev/shm"
	}
	return ""
}

// shrink removes steps and features while the same promise breaks. Goroutines are scheduled differently in each run, so
// it keeps some that are not needed.
func shrink(p plan, failed result, run func(plan) result) (plan, result) {
	deadline := time.Now().Add(*shrinkTime)
	try := func(smaller plan) bool {
		if time.Now().After(deadline) || smaller.String() == p.String() {
			return false
		}
		r := run(smaller)
		if r.failure == nil || r.failure.promise != failed.failure.promise {
			return false
		}
		p, failed = smaller, r
		return true
	}
	if taken := failed.steps + failed.skipped + 1; taken < len(p.steps) {
		p.steps = p.steps[:taken]
	}
	for chunk := max(1, len(p.steps)/2); time.Now().Before(deadline); chunk = (chunk + 1) / 2 {
		before := len(p.steps)
		for at := 0; at < len(p.steps); {
			if !try(plan{p.setup, slices.Delete(slices.Clone(p.steps), at, min(at+chunk, len(p.steps)))}) {
				at += chunk
			}
		}
		if chunk == 1 && len(p.steps) == before {
			break
		}
	}
	for _, simplify := range []func(*setup){
		func(s *setup) { s.Remote = false }, func(s *setup) { s.Open = false }, func(s *setup) { s.ACL, s.Open = false, false },
		func(s *setup) { s.TLS = false }, func(s *setup) { s.GossipKey = false }, func(s *setup) { s.Signing = false },
		func(s *setup) { s.Transfers = false }, func(s *setup) { s.Recursors = false }, func(s *setup) { s.ShortLog = false },
		func(s *setup) { s.Guard = "" }, func(s *setup) { s.Settings = nil },
	} {
		smaller := p
		simplify(&smaller.setup)
		try(smaller)
	}
	return p, failed
}

func report(t *testing.T, p plan, r result) {
	t.Helper()
	const shown = 60
	lines := strings.SplitAfter(r.log, "\n")
	t.Errorf("seed %d: %v\n\nThe end of the log, all of which is in %s:\n%s\nTo keep this as a test, save it as testdata/NAME.plan:\n%v",
		p.Seed, r.failure, keep(t, p, r), strings.Join(lines[max(0, len(lines)-shown):], ""), p)
}

// keep saves the plan and its log outside the test's directories, and returns the name of the log.
func keep(t *testing.T, p plan, r result) string {
	name := filepath.Join(os.TempDir(), "muster-"+strings.ReplaceAll(t.Name(), "/", "-"))
	if err := errors.Join(os.WriteFile(name+".plan", []byte(p.String()), 0o600), os.WriteFile(name+".log", []byte(r.log), 0o600)); err != nil {
		t.Error(err)
	}
	return name + ".log"
}

func raceEnabled() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
