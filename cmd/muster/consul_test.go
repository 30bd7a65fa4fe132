package main

import (
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestConsulCommandsCheckTheirSides(t *testing.T) {
	agent := func(live string) string {
		return consoletest.NewAgent(t, map[string]string{
			"GET /v1/health/live": live, "GET /v1/status/leader": `200 "192.0.2.1:8300"`, "GET /v1/internal/ui/nodes": "200 []",
		}).Addr
	}
	addresses := strings.NewReplacer("CONSUL1", agent("404 "), "CONSUL2", agent("404 "), "MUSTER1", agent("200 "), "MUSTER2", agent("200 "))
	for args, want := range map[string]string{
		"compare -http-addr CONSUL1 -consul-addr CONSUL2":  "CONSUL1 is not muster",
		"compare -http-addr MUSTER1 -consul-addr MUSTER1":  "MUSTER1 belongs to muster too",
		"compare -http-addr MUSTER1 -consul-addr MUSTER2":  "MUSTER2 belongs to muster too",
		"confirm -http-addr CONSUL1 -owner consul app/":    "CONSUL1 is not muster",
		"remove-copies -http-addr CONSUL1 -in muster -yes": "CONSUL1 is not muster",
		"remove-copies -consul-addr MUSTER1":               "MUSTER1 is not Consul",
		"remove-copies -consul-addr CONSUL1":               "ACLs hide all nodes at CONSUL1",
	} {
		_, stderr, code := consoletest.Run(t, program, "", nil, strings.Fields("consul "+addresses.Replace(args))...)
		if code == 0 || !strings.Contains(stderr, addresses.Replace(want)) {
			t.Errorf("%s: exit code %d, %q, want %q", args, code, stderr, want)
		}
	}
}
