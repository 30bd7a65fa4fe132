package agent

import (
	"fmt"
	"strings"
	"testing"

	"muster/cmd/internal/config"
)

// restartWithGossip restarts an agent on its old ports with another gossip configuration.
func (c *testCluster) restarted(a *testAgent, gossip string) *testAgent {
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
func (a *testAgent) unhurt(when string) {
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
	t.Parallel()
	web := newProgram(t)
	service := func(name, address string) map[string]string {
		return map[string]string{"services.json": fmt.Sprintf(`{"service": {"name": %q, "address": %q, "check": {"http": %q, "interval": "200ms", "timeout": "60s"}}}`, name, address, web.URL)}
	}
	slow := func(cfg *config.Config) { // allow a minute for a restart; refusals still show in the logs
		cfg.Gossip.LAN.Timing.SuspicionMult, cfg.Gossip.WAN.Timing.SuspicionMult = 600, 600
	}
	c := setup{tweak: slow}.startCluster(t, nil, 3, 0)
	c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), tweak: slow, files: service("web1", "192.0.2.1")})
	c.start(setup{name: "c2", client: true, dataDir: t.TempDir(), tweak: slow, files: service("web2", "192.0.2.2")})
	c.settled()
	c.joinWAN()
	var askers []*asker
	for i, name := range []string{"web1", "web2"} {
		c.everywhere("at first", name+".service.consul", fmt.Sprintf("192.0.2.%d", i+1))
		q := newAsker(t, name+".service.consul")
		q.begin(c.running()...)
		askers = append(askers, q)
	}
	for i, step := range []struct{ is, verify string }{
		{"accepted", `"encrypt_verify_incoming": false, "encrypt_verify_outgoing": false`},
		{"sent", `"encrypt_verify_incoming": false, "encrypt_verify_outgoing": true`},
		{"required", `"encrypt_verify_incoming": true, "encrypt_verify_outgoing": true`},
	} {
		when := fmt.Sprintf("step %d, %s", i+1, step.is)
		for _, name := range []string{"c1", "s1", "s2", "c2", "s3"} {
			a := c.by[name]
			for _, q := range askers {
				q.end(a)
			}
			a.unhurt(when)
			a = c.restarted(a, fmt.Sprintf(`{"encrypt": %q, %s}`, oldKey, step.verify))
			a.resolves(when+", after the restart", "web1.service.consul", "192.0.2.1")
			a.resolves(when+", after the restart", "web2.service.consul", "192.0.2.2")
			for _, q := range askers {
				q.begin(a)
			}
			c.settled()
		}
		eventually(t, when+", as members show it", strings.Repeat(step.is+" ", 5), func() string {
			out := ""
			for _, m := range c.by["c1"].node.LAN.Members() {
				out += m.Encryption.String() + " "
			}
			return out
		})
		eventually(t, when+", keys", "dc1 of 5: old:5, old:5; wan of 3: old:3, old:3", c.by["s1"].rings)
		code, told := 409, 1
		if step.is == "required" {
			code, told = 200, 0
		}
		if got, text := c.by["s1"].call("POST", "/v1/operator/keyring", fmt.Sprintf(`{"Key":%q}`, newKey)); got != code {
			t.Errorf("%s: a new key: %d %s, want %d", when, got, text, code)
		}
		if log := c.by["c2"].log.String(); strings.Count(log, "gossip is not fully encrypted") != told {
			t.Errorf("%s: want %d warnings at the start in %s", when, told, log)
		}
	}
	for _, q := range askers {
		q.verdict()
	}
	for _, a := range c.running() {
		a.unhurt("at the end")
	}
}
