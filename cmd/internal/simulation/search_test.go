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

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/simulation/plan"
	"muster/cmd/internal/simulation/reach"
	"muster/cmd/internal/simulation/workload"
	"muster/contrib/testkit/testdisk"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testrace"
	"muster/contrib/testkit/testsize"
)

var (
	searchTime = flag.Duration("search", 0, "let TestSearch try seeds for this long")
	firstSeed  = flag.Uint64("seed", 0, "the first seed of TestSearch; 0 draws one")
	seedCount  = flag.Uint64("seeds", 1, "how many seeds TestSearch tries at least")
	shrinkTime = flag.Duration("shrink", 2*time.Minute, "how long to shorten a plan that fails")
	reachDir   = flag.String("reach", "", "a directory in which TestSearch and TestScenarios save what they have reached, for TestReach")
	printLog   = flag.Bool("print-log", false, "print the agents' log as it is written, so that it survives a panic")
	keepGoing  = flag.Bool("keep-going", false, "let TestSearch continue after a failure")
)

// TestMain trades memory for time, because the agents of a run are short-lived.
func TestMain(m *testing.M) {
	testenv.Clear()

	debug.SetGCPercent(400)
	os.Exit(m.Run())
}

// The scenarios of the smaller test sizes. They are cheap, and differ much from each other. The full size runs all.
var (
	shortScenarios   = []string{"short-restart", "revoked-token"}
	defaultScenarios = slices.Concat(shortScenarios, []string{
		"bad-check-brake", "enrolled-again", "held-zone", "new-leader", "restore-same-ids", "tag-rules",
		"weather-no-servers",
	})
)

// parallelIfFull lets clusters run side by side at the full size. The smaller sizes must need little memory.
func parallelIfFull(t *testing.T) {
	if testsize.Full {
		t.Parallel()
	}
}

// TestScenarios runs the plans in testdata. Every step must fit.
func TestScenarios(t *testing.T) {
	if testrace.Enabled() {
		t.Skip("takes minutes with -race; TestSeeds runs the cluster under the detector")
	}
	parallelIfFull(t)

	files, err := filepath.Glob("testdata/*.plan")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	var names []string
	for _, file := range files {
		names = append(names, strings.TrimSuffix(filepath.Base(file), ".plan"))
	}

	// If -run names scenarios, they run at any size. Otherwise "go test -run Scenarios/NAME" would pass without a run.
	if !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		names = testsize.Pick(shortScenarios, defaultScenarios, names)
	}

	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			parallelIfFull(t)

			file := filepath.Join("testdata", name+".plan")
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			p, err := plan.Parse(string(text))
			if err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			r := execute(t, p)
			if *reachDir != "" {
				reportReach(t, r.counts, filepath.Base(file))
			}
			switch {
			case r.failure != nil:
				report(t, p, r)
			case len(r.counts[skippedGroup]) > 0:
				t.Errorf("steps do not fit: %s. A host may be down, or an earlier step may need a longer Wait. Look for \"skipped\" in %s", r.counts.Line(skippedGroup), keep(t, p, r))
			}
		})
	}
}

// TestSeeds runs one open and one enrolled cluster. The stage simulation of .ci/run has more seeds.
func TestSeeds(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()

	total := reach.Counts{}
	for seed := range uint64(2) {
		trySeed(t, seed+1, total)
	}
	t.Log(total.Line(checkGroup))
	for _, check := range []string{exactAnswers, exactReads, keyOperations, locksHeld, equalZones, wokenQueries} {
		if total[checkGroup][check] == 0 {
			t.Errorf("the runs have no %s", check)
		}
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
	total := reach.Counts{}
	for first, began := seed, time.Now(); ; seed++ {
		trySeed(t, seed, total)
		if time.Since(began) >= *searchTime && seed+1-first >= *seedCount || t.Failed() && !*keepGoing {
			t.Logf("seeds %d to %d in %v: %v", first, seed, time.Since(began).Round(time.Second), total.Line(checkGroup))
			reportReach(t, total, fmt.Sprint(first))
			return
		}
	}
}

func trySeed(t *testing.T, seed uint64, total reach.Counts) {
	t.Run(fmt.Sprint(seed), func(t *testing.T) {
		p := plan.Draw(seed)
		failed := execute(t, p)
		if total.Merge(failed.counts); failed.failure == nil {
			return
		}
		p.Steps = p.Steps[:failed.begun]
		p = plan.Shrink(p, time.Now().Add(*shrinkTime), func(smaller plan.Plan) bool {
			r := execute(t, smaller)
			if r.failure == nil || r.failure.promise != failed.failure.promise {
				return false
			}
			failed = r
			return true
		})
		report(t, p, failed)
	})
}

// result is how a run ended.
type result struct {
	counts  reach.Counts
	begun   int // steps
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
func execute(t *testing.T, p plan.Plan) result {
	dir, err := os.MkdirTemp(testdisk.FastDir(), "muster-simulation-")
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
		c = newCluster(p.Setup, dir, log)
		failure = c.run(p.Steps)
	})
	close(ended)
	for _, w := range c.workloads {
		operations, holds := w.Operations()
		c.tally.add(checkGroup, keyOperations, operations)
		c.tally.add(checkGroup, locksHeld, holds)
		if err := w.Check(); errors.Is(err, workload.ErrUndecided) {
			c.tally.count(checkGroup, "workloads undecided")
		} else if err != nil && failure == nil {
			failure = &violation{"keys are linearizable, and a lock has one holder", err.Error()}
		}
	}
	return result{c.tally.counts, c.begun, failure, log.String()}
}

func report(t *testing.T, p plan.Plan, r result) {
	t.Helper()
	const shown = 60
	lines := strings.SplitAfter(r.log, "\n")
	t.Errorf("seed %d: %v\n\nThe end of the log, all of which is in %s:\n%s\nTo keep this as a test, save it as testdata/NAME.plan:\n%v",
		p.Seed, r.failure, keep(t, p, r), strings.Join(lines[max(0, len(lines)-shown):], ""), p)
}

// keep saves the plan and its log outside the test's directories, and returns the name of the log.
func keep(t *testing.T, p plan.Plan, r result) string {
	name := filepath.Join(os.TempDir(), "muster-"+strings.ReplaceAll(t.Name(), "/", "-"))
	if err := errors.Join(os.WriteFile(name+".plan", []byte(p.String()), 0o600), os.WriteFile(name+".log", []byte(r.log), 0o600)); err != nil {
		t.Error(err)
	}
	return name + ".log"
}
