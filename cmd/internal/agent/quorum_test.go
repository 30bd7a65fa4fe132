package agent

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/config"
)

// shortHold makes requests wait for a leader only a little longer than an election takes.
func impatient(cfg *config.Config) { cfg.RPCHoldTimeout = 2 * time.Second }

// requireRefused checks that every agent answers each request, such as "GET /v1/kv/k", with status 500.
func refuse(agents []*testAgent, requests ...string) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, a := range agents {
		for _, r := range requests {
			asking.Go(func() {
				method, path, _ := strings.Cut(r, " ")
				begun := time.Now()
				code, body, err := a.try(method, path, "x")
				if took := time.Since(begun); err != nil || code != http.StatusInternalServerError || took > 10*time.Second {
					a.t.Errorf("%s: %s: %d %q (%v) after %v, want 500", a.name, r, code, body, err, took)
				}
			})
		}
	}
}

// lastContact returns the age that a stale read reports.
func (a *testAgent) lastContact(path string) (time.Duration, error) {
	resp, err := a.http.Get("http://" + a.HTTPAddrs()[0].String() + path)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("%s: %s", path, resp.Status)
	}
	ms, err := strconv.Atoi(resp.Header.Get("X-Consul-LastContact"))
	return time.Duration(ms) * time.Millisecond, err
}

// put retries a write until it succeeds. A busy machine causes elections, which can outlast a short hold timeout.
func (a *testAgent) put(path, body string) {
	a.t.Helper()
	await(a.t, a.name+" writes "+path, func() error {
		if code, text := a.call("PUT", path, body); code != http.StatusOK || text != "true" {
			return fmt.Errorf("%d %s", code, text)
		}
		return nil
	})
}

// writeKeys writes n keys through all agents in turn. requireKeys checks them.
func (c *testCluster) writeKeys(prefix string, n int) {
	c.t.Helper()
	agents := c.running()
	for i := range n {
		agents[i%len(agents)].put(fmt.Sprintf("/v1/kv/%s%d", prefix, i), fmt.Sprint("of ", i))
	}
}

func (c *testCluster) keysAre(prefix string, n int) {
	c.t.Helper()
	for _, a := range c.running() {
		for i := range n {
			a.want("GET", fmt.Sprintf("/v1/kv/%s%d?raw&consistent", prefix, i), "", 200, fmt.Sprint("of ", i))
		}
	}
}

func TestTwoOfThreeDie(t *testing.T) {
	t.Parallel()
	c := setup{tweak: impatient}.startCluster(t, nil, 3, 2)
	c.external("web", "192.0.2.1")
	c.writeKeys("k", 20)
	dead := []*testAgent{c.leader()}
	for _, a := range c.servers() {
		if len(dead) < 2 && a != dead[0] {
			dead = append(dead, a)
		}
	}
	q := newAsker(t, "web.service.consul")
	for _, a := range c.running() {
		if a != dead[0] && a != dead[1] {
			q.begin(a)
		}
	}
	for _, a := range dead {
		c.kill(a)
	}
	left := c.running()
	q.more(left...)
	refuse(left, "PUT /v1/kv/lost", "GET /v1/kv/k1?raw", "GET /v1/kv/k1?raw&consistent", "GET /v1/catalog/nodes")
	for _, a := range left {
		a.want("GET", "/v1/kv/k1?raw&stale", "", 200, "of 1")
		first, err := a.lastContact("/v1/kv/k1?stale")
		if err != nil {
			t.Fatal(err)
		}
		c.await("age of stale reads", func() error {
			if then, err := a.lastContact("/v1/kv/k1?stale"); err != nil || then <= first {
				return fmt.Errorf("%s: was %v, is %v (%v)", a.name, first, then, err)
			}
			return nil
		})
	}
	q.more(left...)
	for _, a := range dead {
		c.restart(a)
	}
	c.settled()
	q.more(left...)
	q.verdict()
	c.keysAre("k", 20)
	c.writeKeys("again", 5)
	c.equal()
}
