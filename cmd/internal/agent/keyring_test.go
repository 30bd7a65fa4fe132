package agent

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/config"
	"muster/consensus/gossip"
	"muster/contrib/testkit/testwait"
)

const (
	oldKey = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
	newKey = "rBkFVPRyRDQVxLEJbI5l8RkbKVqVLkbrvLAUk0lKvrM="
)

// rings summarizes each gossip pool: how many members hold each key, and how many encrypt with it.
func (a *testAgent) rings() string {
	code, body := a.call("GET", "/v1/operator/keyring", "")
	var rings []struct {
		WAN               bool
		Datacenter        string
		Messages          map[string]string
		Keys, PrimaryKeys map[string]int
		NumNodes          int
	}
	if err := json.Unmarshal([]byte(body), &rings); err != nil || code != 200 {
		return fmt.Sprint(code, body, err)
	}
	short := strings.NewReplacer(oldKey, "old", newKey, "new")
	count := func(keys map[string]int) string {
		var out []string
		for _, k := range slices.Sorted(maps.Keys(keys)) {
			out = append(out, fmt.Sprintf("%s:%d", k, keys[k]))
		}
		return short.Replace(strings.Join(out, "+"))
	}
	var out []string
	for _, r := range rings {
		pool := r.Datacenter
		if r.WAN {
			pool = "wan"
		}
		if len(r.Messages) > 0 {
			out = append(out, pool+" is silent")
			continue
		}
		out = append(out, fmt.Sprintf("%s of %d: %s, %s", pool, r.NumNodes, count(r.Keys), count(r.PrimaryKeys)))
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

func TestKeysAreRotated(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{files: encrypted(oldKey)}.startCluster(t, 3, 2)
		c.joinWAN()
		client := c.by["c1"]
		key := func(k string) string { return fmt.Sprintf(`{"Key":%q}`, k) }
		held := func(what, lan string) {
			t.Helper()
			wan := strings.ReplaceAll(lan, ":5", ":3")
			testwait.Equal(t, what, fmt.Sprintf("dc1 of 5: %s; wan of 3: %s", lan, wan), client.rings)
		}
		held("at first", "old:5, old:5")
		client.want("POST", "/v1/operator/keyring", key(newKey), 200, "")
		held("installed", "old:5+new:5, old:5")
		client.want("PUT", "/v1/operator/keyring", key(newKey), 200, "")
		held("used", "old:5+new:5, new:5")
		if code, _ := client.call("DELETE", "/v1/operator/keyring", key(newKey)); code < 400 {
			t.Errorf("the key in use was removed: %d", code)
		}
		client.want("DELETE", "/v1/operator/keyring", key(oldKey), 200, "")
		held("removed", "new:5, new:5")

		// The configuration still has the old key, but the saved keyring takes precedence.
		if err := client.Close(); err != nil {
			t.Error(err)
		}
		c.restart(client)
		c.awaitStable()

		for what, files := range map[string]map[string]string{"plain": nil, "late": encrypted(oldKey)} {
			outsider := setup{name: what, client: true, dataDir: t.TempDir(), files: files, join: c.addresses()}.start(t)
			testwait.Equal(t, what+" is turned away", "true", func() string {
				return fmt.Sprint(strings.Contains(outsider.log.String(), "cannot join yet"))
			})
			for _, a := range c.running() {
				if m := a.node.MemberByID(outsider.node.ID); m != nil {
					t.Errorf("%s let in %+v", a.name, m)
				}
			}
			for _, m := range outsider.node.LAN.Members() {
				if m.ID != outsider.node.ID && m.Status == gossip.Alive {
					t.Errorf("%s has met %+v", what, m)
				}
			}
		}
		c.awaitStable()
	})
}

// A server that only WAN gossip cannot reach would miss a change of keys. A dead server does not hold the change up.
func TestKeysWaitForRunningServer(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{files: encrypted(oldKey), tweak: quickWANDetection}.startCluster(t, 2, 0)
		c.joinWAN()
		s1, s2 := c.by["s1"], c.by["s2"]
		t.cutWANGossip(s1, s2)
		s1.awaitFailedInWAN(1)
		useKey := func() string {
			code, text := s1.call("PUT", "/v1/operator/keyring", fmt.Sprintf(`{"Key":%q}`, oldKey))
			reason, _, _ := strings.Cut(text, ". ")
			return fmt.Sprint(code, " ", reason)
		}
		testwait.Equal(t, "while s2 runs", "500 no key was changed: these servers run, but count as failed in the WAN pool: s2.dc1", useKey)
		c.kill(s2)
		testwait.Equal(t, "after its crash", "200 ", useKey)
	})
}

// Keys are changed from one datacenter, and each command is repeated in the other, as in Consul's runbooks.
func TestKeysOfAllDatacenters(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		dc1 := setup{dc: "dc1", files: encrypted(oldKey)}.startCluster(t, 1, 1)
		dc2 := setup{dc: "dc2", files: encrypted(oldKey)}.startCluster(t, 1, 1)
		dc1.joinWAN(dc2)
		here, there := dc1.by["c1"], dc2.by["s1"]
		key := func(k string) string { return fmt.Sprintf(`{"Key":%q}`, k) }
		held := func(what, keys string) {
			t.Helper()
			for _, a := range []*testAgent{here, there} {
				testwait.Equal(t, what+", at "+a.name, fmt.Sprintf("dc1 of 2: %[1]s; dc2 of 2: %[1]s; wan of 2: %[1]s", keys), a.rings)
			}
		}
		twice := func(method, k string) {
			t.Helper()
			here.want(method, "/v1/operator/keyring", key(k), 200, "")
			there.want(method, "/v1/operator/keyring", key(k), 200, "")
		}
		refused := func(method, k, why string) {
			t.Helper()
			if code, text := here.call(method, "/v1/operator/keyring", key(k)); code != 500 || !strings.Contains(text, "no key was changed") || !strings.Contains(text, why) {
				t.Errorf("%s: %d %s, want %q", method, code, text, why)
			}
		}
		held("at first", "old:2, old:2")
		refused("PUT", newKey, "0 of 2 members have the key")

		t.cutOff("dc2")
		testwait.Equal(t, "dc2 is cut off", "dc1 of 2: old:2, old:2; dc2 is silent; wan of 1: old:1, old:1", here.rings)
		if code, text := here.call("POST", "/v1/operator/keyring", key(newKey)); code != 500 || !strings.Contains(text, "some members have not changed their keys: datacenter dc2: ") {
			t.Errorf("installed without dc2: %d %s", code, text)
		}
		refused("PUT", newKey, "datacenter dc2 did not answer completely: s1.dc2")
		refused("DELETE", newKey, "datacenter dc2 did not answer completely: s1.dc2")
		testwait.Equal(t, "installed where they answer", "dc1 of 2: old:2+new:2, old:2; dc2 is silent; wan of 1: old:1+new:1, old:1", here.rings)
		t.heal()
		testwait.Equal(t, "dc2 is back", "dc1 of 2: old:2+new:2, old:2; dc2 of 2: old:2, old:2; wan of 2: old:2+new:1, old:2", here.rings)
		testwait.Equal(t, "dc2 sees dc1 again", "dc1 of 2: old:2+new:2, old:2; dc2 of 2: old:2, old:2; wan of 2: old:2+new:1, old:2", there.rings)
		refused("PUT", newKey, "datacenter dc2 0 of 2 members have the key")

		twice("POST", newKey)
		held("installed", "old:2+new:2, old:2")
		refused("DELETE", oldKey, "2 of 2 members encrypt with the key")
		twice("PUT", newKey)
		held("used", "old:2+new:2, new:2")
		twice("DELETE", oldKey)
		held("removed", "new:2, new:2")
	})
}

func encrypted(key string) map[string]string {
	return map[string]string{"key.json": fmt.Sprintf(`{"encrypt": %q}`, key)}
}

// restartWithGossip restarts an agent on its old ports with another gossip configuration.
func (c *testCluster) restartWithGossip(a *testAgent, gossip string) *testAgent {
	c.t.Helper()
	if err := a.Close(); err != nil {
		c.t.Error(err)
	}
	delete(c.by, a.name)
	s := a.setup
	s.after = a
	s.files = map[string]string{"gossip.json": gossip, "services.json": a.files["services.json"]}
	return c.start(s)
}

// requireHealthyGossip fails the test if the agent has logged a failed member or refused gossip.
func (a *testAgent) requireHealthyGossip(when string) {
	a.t.Helper()
	for line := range strings.Lines(a.log.String()) {
		if strings.Contains(line, "member failed") || strings.Contains(line, "gossip refused") {
			a.t.Errorf("%s, %s: %s", when, a.name, line)
		}
	}
}

// A cluster goes from plaintext to encrypted gossip, agent by agent, while each client's service is queried
// continuously.
func TestEncryptionIsSwitchedOn(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		web := newProgram(t)
		service := func(name, address string) map[string]string {
			return map[string]string{"services.json": fmt.Sprintf(`{"service": {"name": %q, "address": %q, "check": {"http": %q, "interval": "200ms", "timeout": "60s"}}}`, name, address, web.URL)}
		}
		slow := func(cfg *config.Config) { // allow a minute for a restart; refusals still show in the logs
			cfg.Gossip.LAN.Timing.SuspicionMult, cfg.Gossip.WAN.Timing.SuspicionMult = 600, 600
		}
		c := setup{tweak: slow}.startCluster(t, 3, 0)
		c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), tweak: slow, files: service("web1", "192.0.2.1")})
		c.start(setup{name: "c2", client: true, dataDir: t.TempDir(), tweak: slow, files: service("web2", "192.0.2.2")})
		c.awaitStable()
		c.joinWAN()
		var loads []*queryLoad
		for i, name := range []string{"web1", "web2"} {
			c.everywhere("at first", name+".service.consul", fmt.Sprintf("192.0.2.%d", i+1))
			q := newQueryLoad(t, name+".service.consul")
			q.begin(c.running()...)
			loads = append(loads, q)
		}
		for i, step := range []struct{ is, verify string }{
			{"accepted", `"encrypt_verify_incoming": false, "encrypt_verify_outgoing": false`},
			{"sent", `"encrypt_verify_incoming": false, "encrypt_verify_outgoing": true`},
			{"required", `"encrypt_verify_incoming": true, "encrypt_verify_outgoing": true`},
		} {
			when := fmt.Sprintf("step %d, %s", i+1, step.is)
			for _, name := range []string{"c1", "s1", "s2", "c2", "s3"} {
				a := c.by[name]
				for _, q := range loads {
					q.end(a)
				}
				a.requireHealthyGossip(when)
				a = c.restartWithGossip(a, fmt.Sprintf(`{"encrypt": %q, %s}`, oldKey, step.verify))
				a.resolves(when+", after the restart", "web1.service.consul", "192.0.2.1")
				a.resolves(when+", after the restart", "web2.service.consul", "192.0.2.2")
				for _, q := range loads {
					q.begin(a)
				}
				c.awaitStable()
			}
			testwait.Equal(t, when+", as members show it", strings.Repeat(step.is+" ", 5), func() string {
				out := ""
				for _, m := range c.by["c1"].node.LAN.Members() {
					out += m.Encryption.String() + " "
				}
				return out
			})
			testwait.Equal(t, when+", keys", "dc1 of 5: old:5, old:5; wan of 3: old:3, old:3", c.by["s1"].rings)
			code, warnings := 409, 1
			if step.is == "required" {
				code, warnings = 200, 0
			}
			if got, text := c.by["s1"].call("POST", "/v1/operator/keyring", fmt.Sprintf(`{"Key":%q}`, newKey)); got != code {
				t.Errorf("%s: a new key: %d %s, want %d", when, got, text, code)
			}
			if log := c.by["c2"].log.String(); strings.Count(log, "gossip is not fully encrypted") != warnings {
				t.Errorf("%s: want %d warnings at the start in %s", when, warnings, log)
			}
		}
		for _, q := range loads {
			q.requireNoFailures()
		}
		for _, a := range c.running() {
			a.requireHealthyGossip("at the end")
		}
	})
}
