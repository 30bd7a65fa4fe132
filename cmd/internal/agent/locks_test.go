package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog/pkg/testwait"
	"muster/catalog/pkg/wait"
)

// contendersPerAgent is the number of concurrent contenders per agent.
const contendersPerAgent = 2

// TestLocks has clients of all agents contend for a few locks while servers, clients and the network fail. No two may
// believe that they hold a lock at the same time, or hold it at the same lock index.
//
// MUSTER_LOCKS sets the minimum number of hand-overs. It also selects the long run, which injects all faults and has
// clients abandon their sessions. MUSTER_HISTORY_SEED sets the random seed.
func TestLocks(t *testing.T) {
	scenario(t)
	want, long := 40, false
	if text := os.Getenv("MUSTER_LOCKS"); text != "" {
		var err error
		if want, err = strconv.Atoi(text); err != nil {
			t.Fatal(err)
		}
		long = true
	}
	_, seed := historySettings(t)
	report := lockReport{Seed: seed, Verdict: "failed"}
	defer func() { report.print(t) }()
	c := setup{tweak: stablePorts(t, rand.New(rand.NewPCG(seed, 2<<32)))}.startCluster(t, newTestNetwork(), 3, 2)
	v := newNemesis(c, seed)
	v.faults = lockFaults(long)
	began, taken, abandon := time.Now(), &atomic.Int64{}, &atomic.Bool{}
	abandon.Store(long)
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	finish := sync.OnceFunc(func() { stop(); working.Wait() })
	defer finish() // even if the cluster never recovers
	var all []*contender
	for range contendersPerAgent {
		for _, a := range c.running() {
			k := &contender{
				id: len(all), began: began, agentURL: func() string { return v.agentURL(a.name) }, http: &http.Client{Transport: &http.Transport{}},
				rng: rand.New(rand.NewPCG(seed, uint64(len(all)))), abandon: abandon, taken: taken,
			}
			all = append(all, k)
			working.Go(func() { k.work(ctx) })
		}
	}
	v.breakReplies()
	faulty, over := context.WithCancel(ctx)
	defer over()
	working.Go(func() {
		// A few acquisitions are by the previous holder and are not hand-overs.
		for taken.Load() < int64(want+want/4) && ctx.Err() == nil {
			_ = wait.Sleep(ctx, 50*time.Millisecond)
		}
		over()
	})
	v.run(faulty, 2*time.Minute)
	c.net.lose(nil)
	if abandon.Swap(false) {
		// Each new leader restarted the TTL of the abandoned sessions. Wait for them to expire.
		_ = wait.Sleep(ctx, 2*lockTTL)
	}
	finish()
	c.awaitStable()
	report.Seconds = int(time.Since(began).Seconds())
	duration := mergeHistories(all)
	everyLockIsFree(t, c)
	report.check(t, v, duration, want, long)
}

// lockFaults returns the faults of TestHistory, plus a client that stays down until it is detected. A short run uses a
// subset.
func lockFaults(long bool) []fault {
	dead := fault{"client dead", false, func(v *nemesis) bool {
		a := v.c.by[[]string{"c1", "c2"}[v.rng.IntN(2)]]
		v.crash(a)
		v.c.awaitDead(a.name)
		v.pause(500)
		v.reopen(a)
		return true
	}}
	if long {
		return append(slices.Clone(faults), dead)
	}
	short := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return f.name != "leader killed" && f.name != "leader changed" })
	return append(short, dead)
}

func mergeHistories(all []*contender) *lockHistory {
	whole := &lockHistory{}
	for _, k := range all {
		whole.holds = append(whole.holds, k.holds...)
		whole.reads = append(whole.reads, k.reads...)
		whole.early = append(whole.early, k.early...)
		whole.unexpected = append(whole.unexpected, k.unexpected...)
	}
	return whole
}

// everyLockIsFree waits until each lock can be acquired, which shows that abandoned sessions have ended.
func everyLockIsFree(t *testing.T, c *testCluster) {
	t.Helper()
	a := c.by["s1"]
	status, text := a.call("PUT", "/v1/session/create", `{"NodeChecks":[]}`)
	var made struct{ ID string }
	if err := json.Unmarshal([]byte(text), &made); err != nil || status != http.StatusOK {
		t.Fatalf("create: %d %s", status, text)
	}
	for n := range lockKeys {
		c.await("a free lock", func() error {
			if code, text := a.call("PUT", fmt.Sprintf("/v1/kv/locks/%d?acquire=%s", n, made.ID), ""); code != http.StatusOK || text != "true" {
				return fmt.Errorf("locks/%d: %d %s", n, code, text)
			}
			return nil
		})
	}
}

// lockReport is the summary line of a run.
type lockReport struct {
	Seed      uint64
	Seconds   int
	Holds     int
	Reads     int
	HandOvers map[ending]int // by how the previous hold ended
	Total     int            // hand-overs
	Faults    map[string]int
	Broken    int // connections broken with data in flight
	Verdict   string
}

func (r *lockReport) print(t *testing.T) {
	if !t.Failed() {
		r.Verdict = "passed"
	}
	line, err := json.Marshal(r)
	if err != nil {
		t.Error(err)
	}
	t.Logf("%s", line)
}

func (r *lockReport) check(t *testing.T, v *nemesis, h *lockHistory, want int, long bool) {
	t.Helper()
	r.Holds, r.Reads, r.HandOvers, r.Faults, r.Broken = len(h.holds), len(h.reads), h.handOvers(), v.happened, v.broken
	for _, n := range r.HandOvers {
		r.Total += n
	}
	for _, f := range v.faults {
		if v.happened[f.name] == 0 {
			t.Errorf("it never happened: %s", f.name)
		}
	}
	ways := []ending{released, destroyed}
	if long {
		ways = append(ways, silent)
	}
	for _, way := range ways {
		if r.HandOvers[way] == 0 {
			t.Errorf("no lock changed hands because a session or hold was %s", way)
		}
	}
	if r.Total < want {
		t.Errorf("%d hand-overs, want %d", r.Total, want)
	}
	reportFirst(t, h.unexpected)
	found := h.violations(heartbeatTimeout * 4 / 5)
	for _, who := range slices.Sorted(maps.Keys(found)) {
		reportFirst(t, found[who])
	}
}

// lockBugs lists the injected bugs, each with the checkers that must find it.
var lockBugs = []struct {
	name   string
	by     []string
	inject func(p *buggyTransport, r *http.Request) (*http.Response, error)
}{
	{"none", nil, func(_ *buggyTransport, r *http.Request) (*http.Response, error) { return pass(r) }},
	{"the lock index does not rise", []string{"index"}, func(_ *buggyTransport, r *http.Request) (*http.Response, error) {
		return rewritten(r, func(row map[string]any) { row["LockIndex"] = float64(1) })
	}},
	{"the lock index falls", []string{"index"}, func(_ *buggyTransport, r *http.Request) (*http.Response, error) {
		return rewritten(r, func(row map[string]any) { row["LockIndex"] = 1e6 - row["LockIndex"].(float64) })
	}},
	{"a session ends early", []string{"overlap", "early", "sight"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		id, renewal := strings.CutPrefix(r.URL.Path, "/v1/session/renew/")
		if !renewal || !p.every(5) {
			return pass(r)
		}
		resp, err := pass(r)
		if err == nil {
			err = drop(pass(sideRequest(r, "/v1/session/destroy/"+id)))
		}
		return resp, err
	}},
	{"a lock is taken from its holder", []string{"overlap", "sight"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := pass(r)
		session := r.URL.Query().Get("acquire")
		id, renewal := strings.CutPrefix(r.URL.Path, "/v1/session/renew/")
		p.mu.Lock()
		if session != "" {
			p.kept[session] = r
		}
		locked := p.kept[id]
		p.mu.Unlock()
		if renewal && locked != nil && err == nil && p.every(5) {
			err = drop(pass(sideRequest(r, locked.URL.Path+"?release="+id)))
		}
		return resp, err
	}},
	{"two are told that they hold a lock", []string{"early"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := pass(r)
		if r.URL.Query().Has("acquire") && err == nil && resp.StatusCode == http.StatusOK && p.every(10) {
			if err := drop(resp, nil); err != nil {
				return nil, err
			}
			return fakeResponse(http.StatusOK, "true"), nil
		}
		return resp, err
	}},
	{"locks know no delay", []string{"overlap"}, func(_ *buggyTransport, r *http.Request) (*http.Response, error) {
		if r.URL.Path != "/v1/session/create" {
			return pass(r)
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		c := r.Clone(r.Context())
		body = bytes.ReplaceAll(body, []byte(`"200ms"`), []byte(`"0s"`))
		c.Body, c.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		return pass(c)
	}},
}

// sideRequest returns a PUT request to the same agent as r.
func sideRequest(r *http.Request, path string) *http.Request {
	req, err := http.NewRequestWithContext(context.Background(), http.MethodPut, "http://"+r.URL.Host+path, nil)
	if err != nil {
		panic(err) // the arguments are valid
	}
	return req
}

// rewritten forwards a request and modifies the rows in the response to a read.
func rewritten(r *http.Request, change func(row map[string]any)) (*http.Response, error) {
	resp, err := pass(r)
	if err != nil || r.Method != http.MethodGet || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	defer resp.Body.Close()
	var rows []map[string]any
	if err := json.NewDecoder(resp.Body).Decode(&rows); err != nil {
		return nil, err
	}
	for _, row := range rows {
		change(row)
	}
	body, err := json.Marshal(rows)
	return fakeResponse(http.StatusOK, string(body)), err
}

// The checkers of TestLocks find bugs that are injected in front of a correct agent.
func TestLocksFindInjectedBugs(t *testing.T) {
	scenario(t)
	for _, bug := range lockBugs {
		t.Run(bug.name, func(t *testing.T) {
			a := startAgent(t, "", nil)
			defer http.DefaultTransport.(*http.Transport).CloseIdleConnections()
			url := "http://" + a.Agent.http.Addrs()[0].String()
			endpoint, began, taken := &buggyTransport{inject: bug.inject, kept: map[string]*http.Request{}}, time.Now(), &atomic.Int64{}
			ctx, stop := context.WithCancel(testwait.Context(t))
			defer stop()
			var working sync.WaitGroup
			all := make([]*contender, 8)
			for i := range all {
				k := &contender{id: i, began: began, agentURL: func() string { return url }, http: &http.Client{Transport: endpoint}, rng: rand.New(rand.NewPCG(1, uint64(i))), abandon: &atomic.Bool{}, taken: taken}
				all[i] = k
				working.Go(func() { k.work(ctx) })
			}
			for taken.Load() < 80 && ctx.Err() == nil {
				_ = wait.Sleep(ctx, 10*time.Millisecond)
			}
			stop()
			working.Wait()
			h := mergeHistories(all)
			found := h.violations(0)
			for _, who := range []string{"early", "index", "overlap", "sight"} {
				must := slices.Contains(bug.by, who)
				if objects := len(found[who]) > 0; must && !objects || objects && bug.by == nil {
					t.Errorf("%s objects: %t\n%q", who, objects, found[who])
				}
			}
			t.Logf("%d holds, hand-overs %v, objections: early %d, index %d, overlap %d, sight %d", len(h.holds), h.handOvers(),
				len(found["early"]), len(found["index"]), len(found["overlap"]), len(found["sight"]))
		})
	}
}
