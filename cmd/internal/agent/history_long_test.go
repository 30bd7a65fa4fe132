//go:build long

package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
)

// generation is how long a set of keys is in use. It keeps each key's history short.
const generation = 10 * time.Second

// clientsPerAgent is the number of concurrent clients per agent.
const clientsPerAgent = 3

// TestHistory has clients of all agents read and write the same keys while servers and the network fail, and checks
// that the history is linearizable. MUSTER_HISTORY sets the duration, and MUSTER_HISTORY_SEED the random seed.
func TestHistory(t *testing.T) {
	duration, seed := historySettings(t)
	report := historyReport{Seed: seed, Operations: map[string]int{}, Verdict: "failed"}
	defer func() { report.print(t) }()
	// Take snapshots often, so that restarted servers load one.
	home := stablePorts(t, rand.New(rand.NewPCG(seed, 2<<32)))
	c := setup{tweak: func(cfg *config.Config) {
		home(cfg)
		cfg.RaftSnapshotThreshold, cfg.RaftTrailingLogs, cfg.RaftSnapshotInterval = 500, 200, time.Second
	}}.startCluster(t, newTestNetwork(), 3, 2)
	c.leader().awaitLatestLevel()
	v, r := newNemesis(c, seed), newRecorder()
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	finish := sync.OnceFunc(func() { stop(); working.Wait() })
	defer finish() // even if the cluster never recovers
	for n := range clientsPerAgent {
		for _, a := range c.running() {
			client := r.client(seed, a.name, func() string { return v.agentURL(a.name) }, &http.Transport{})
			client.reads = n == 0
			working.Go(func() { client.work(ctx) })
		}
	}
	v.breakReplies()
	faulty, over := context.WithTimeout(ctx, duration)
	defer over()
	v.run(faulty, duration+time.Minute)
	c.net.lose(nil)
	finish()
	c.awaitStable()
	for gen := range int(time.Since(r.began)/generation) + 1 {
		r.audit(t, gen)
	}
	for _, a := range c.running() {
		v.observe(a)
	}
	report.check(t, v, r)
}

// historyReport is the summary line of a run.
type historyReport struct {
	Seed       uint64
	Seconds    int
	Clients    int
	Keys       int
	Operations map[string]int // by kind
	Unanswered int            // reads
	Unknown    int            // writes that may or may not have happened
	NotWritten int            // writes reported as not applied
	Faults     map[string]int
	Broken     int    // connections broken with data in flight
	Retried    int    // writes that agents retried
	Chained    int    // CAS writes in the chains
	Slowest    string // the fault with the longest recovery
	Checked    string
	Verdict    string
}

func (h *historyReport) print(t *testing.T) {
	if !t.Failed() {
		h.Verdict = "passed"
	}
	line, err := json.Marshal(h)
	if err != nil {
		t.Error(err)
	}
	t.Logf("%s", line)
}

// check verifies the history, and that the run exercised every fault.
func (h *historyReport) check(t *testing.T, v *nemesis, r *recorder) {
	t.Helper()
	ops := r.operations()
	h.count(v, r, ops)
	links, broken := brokenChains(ops, isChain)
	h.Chained = links
	reportFirst(t, broken)
	lease := time.Duration(0)
	for _, f := range v.faults {
		if v.happened[f.name] == 0 {
			t.Errorf("it never happened: %s", f.name)
		} else if f.partitions {
			lease = heartbeatTimeout * 4 / 5
		}
	}
	if h.Keys < 50 || h.Clients < 10 || h.Broken == 0 || h.Retried == 0 || h.Unknown == 0 || h.Chained == 0 {
		t.Error("the run means nothing: something is zero, or too small, that must not be")
	}
	r.unexpected.Range(func(what, _ any) bool { t.Errorf("an answer that no client should get: %s", what); return true })
	reportFirst(t, contradictions(ops))
	began := time.Now()
	verdict, where := linearize(ops, lease, 2*time.Minute)
	h.Checked = fmt.Sprintf("%s in %v", verdict, time.Since(began).Round(time.Millisecond))
	if verdict != porcupine.Ok {
		t.Errorf("no order of operations explains the history: %s\n%s", verdict, where)
	}
}

func (h *historyReport) count(v *nemesis, r *recorder, ops []*operation) {
	keys := map[string]bool{}
	for _, o := range ops {
		h.Operations[string(o.act)]++
		keys[o.key] = true
		switch {
		case o.act.reads() && o.outcome == nothing:
			h.Unanswered++
		case o.outcome == nothing:
			h.NotWritten++
		case o.outcome == unknown:
			h.Unknown++
		}
	}
	h.Seconds, h.Clients, h.Keys = int(time.Since(r.began).Seconds()), len(r.clients), len(keys)
	h.Faults, h.Broken, h.Retried, h.Slowest = v.happened, v.broken, v.retried, v.slowest
}

// work makes requests until ctx ends.
func (c *historyClient) work(ctx context.Context) {
	for ctx.Err() == nil {
		c.act(int(time.Since(c.began) / generation))
		_ = wait.Sleep(ctx, time.Duration(c.rng.IntN(12))*time.Millisecond)
	}
	c.http.CloseIdleConnections()
}
