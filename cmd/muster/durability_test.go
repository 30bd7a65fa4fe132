package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestKillUnderWriteLoad(t *testing.T) {
	t.Parallel()
	killUnderWriteLoad(t, 4)
}

// killUnderWriteLoad kills the real binary with SIGKILL while clients write, repeatedly on the same data directory.
// Every acknowledged write must survive.
func killUnderWriteLoad(t *testing.T, rounds int) {
	const writers = 8
	dir := t.TempDir()
	const seed = 1
	random := rand.New(rand.NewPCG(seed, 1))
	acknowledged := map[string]string{}
	unknown := 0
	for round := range rounds {
		p := startProcess(t, "-server", "-bootstrap-expect", "1", "-node", "n1", "-bind", "127.0.0.1", "-data-dir", dir)
		eventually(t, "leader", func() (bool, string) {
			code, body := p.get("/v1/kv/?keys&consistent")
			return code == http.StatusOK || code == http.StatusNotFound, fmt.Sprint(code, " ", body)
		})
		for key, value := range acknowledged {
			if code, body := p.get("/v1/kv/" + key + "?raw"); code != http.StatusOK || body != value {
				t.Fatalf("round %d (seed %d): acknowledged key %s is now %d %q, want %q", round, seed, key, code, body, value)
			}
		}
		limit := 100 + random.Int32N(200)
		acked, lost := p.writeUntilKilled(round, writers, limit)
		if len(acked) < int(limit) {
			t.Fatalf("round %d: only %d of %d writes were acknowledged before the kill", round, len(acked), limit)
		}
		if len(acknowledged) > 1000 {
			clear(acknowledged) // each key was found after at least one kill
		}
		for k, v := range acked {
			acknowledged[k] = v
		}
		unknown += lost
	}
	t.Logf(`{"test":"kill","seed":%d,"rounds":%d,"kept":%d,"unknown":%d,"verdict":"ok"}`, seed, rounds, len(acknowledged), unknown)
	if unknown == 0 {
		t.Error("no kill ever hit a write in flight: the test shows nothing")
	}
}

// writeUntilKilled writes keys from several clients, and kills the process after limit acknowledgements while they
// still write. It returns the acknowledged writes and the number of unanswered ones.
func (p *process) writeUntilKilled(round, writers int, limit int32) (acked map[string]string, lost int) {
	acked = map[string]string{}
	var (
		mu    sync.Mutex
		wg    sync.WaitGroup
		count atomic.Int32
		once  sync.Once
	)
	for w := range writers {
		wg.Go(func() {
			for i := 0; ; i++ {
				key, value := fmt.Sprintf("r%d/w%d/%d", round, w, i), fmt.Sprintf("v%d", i*7)
				ok, err := p.put(key, value)
				if err != nil {
					mu.Lock()
					lost++
					mu.Unlock()
					return
				}
				if ok {
					mu.Lock()
					acked[key] = value
					mu.Unlock()
					if count.Add(1) >= limit {
						once.Do(func() { p.signal(syscall.SIGKILL) })
					}
				}
			}
		})
	}
	wg.Wait()
	<-p.gone
	return acked, lost
}

func (p *process) put(key, value string) (ok bool, err error) {
	req, err := http.NewRequest(http.MethodPut, "http://"+p.http+"/v1/kv/"+key, strings.NewReader(value))
	if err != nil {
		return false, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK, nil
}

// A snapshot that was saved from a real agent can be restored to it.
func TestSnapshotRoundTrip(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, _ := startInProcess(t, "-dev", "-node", "n1")
	do := func(args string) (string, int) {
		stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": addr}, consoletest.SplitArgs(args)...)
		return stdout + stderr, code
	}
	eventually(t, "a leader", func() (bool, string) {
		out, code := do("kv put a 1")
		return code == 0, out
	})
	for _, step := range []struct {
		args, want string // a substring of the output
		code       int
	}{
		{"snapshot save a.snap", "Saved and verified snapshot to index ", 0},
		{"kv put b 2", "Success", 0},
		{"snapshot save -stale b.snap", "Saved and verified snapshot to index ", 0},
		{"snapshot restore a.snap", "Restored snapshot", 0},
		{"kv get a", "1", 0},
		{"kv get b", "there is no key", 1},
		{"kv put c 3", "Success", 0},
		{"snapshot restore b.snap", "Restored snapshot", 0},
		{"kv get b", "2", 0},
		{"kv get c", "there is no key", 1},
	} {
		if out, code := do(step.args); code != step.code || !strings.Contains(out, step.want) {
			t.Errorf("%s: exit code %d, printed %s, want %s", step.args, code, out, step.want)
		}
	}
}
