package doctor

import (
	"context"
	"fmt"
	"strings"

	"muster/catalog/client"
	"muster/consensus/gossip"
)

// checkConnections explains, from the agent's last errors, why it cannot reach the others.
func checkConnections(_ context.Context, c *agentInfo) []Finding {
	join, feed := c.stat("serf_lan", "join_error"), c.stat("view", "error")
	if found := evaluateWrongDatacenter(c.stat("serf_lan", "refused_server"), c.stat("serf_lan", "refused_client"), feed); found != nil && join == "" {
		return found
	}
	return evaluateConnections(join, feed, len(c.self.Stats["tls"]) > 0)
}

// evaluateWrongDatacenter reports agents whose datacenter differs from that of their peers. This happens when an agent
// is missed while a datacenter is renamed.
func evaluateWrongDatacenter(server, client, feed string) []Finding {
	switch {
	case server != "" && feed != "":
		return fail("correct datacenter, and restart", "its datacenter is not that of the servers it knows (%s)", server)
	case server+client != "":
		return warn("correct datacenter there, and restart that agent", "an agent of another datacenter gossips with this one (%s)", server+client)
	}
	return nil
}

// misconfigurations maps substrings of connection errors to the settings that cause them.
var misconfigurations = []struct {
	sign, text, remedy string
	plain, encrypted   bool // applies only to an agent without TLS, or only to one with it
}{
	{sign: "is of datacenter", text: "its datacenter is not that of the agents in retry_join", remedy: "correct datacenter or retry_join, and restart"},
	{sign: "the certificate is not that of", text: "its domain or datacenter is not the one in the servers' certificates", remedy: "correct domain or datacenter, and restart"},
	{sign: "TLS handshake: EOF", text: "it uses TLS, and the servers do not", remedy: "set tls.internal_rpc on the servers, or remove it here", encrypted: true},
	{sign: "TLS handshake: read", text: "it uses TLS, and the servers do not", remedy: "set tls.internal_rpc on the servers, or remove it here", encrypted: true},
	{sign: "connection reset", text: "the servers close its connections: it does not use TLS, and they require it (verify_incoming)",
		remedy: "set tls.internal_rpc as on the other agents, and restart", plain: true},
	{sign: "EOF", text: "the servers close its connections: it does not use TLS, and they require it (verify_incoming)",
		remedy: "set tls.internal_rpc as on the other agents, and restart", plain: true},
}

func evaluateConnections(join, feed string, usesTLS bool) []Finding {
	if why := gossip.MismatchIn(join); why != "" {
		return fail(mismatchRemedies[why], "it has not joined the others: %s (%s)", why, join)
	}
	for _, err := range []string{join, feed} {
		for _, c := range misconfigurations {
			if strings.Contains(err, c.sign) && !(c.plain && usesTLS) && !(c.encrypted && !usesTLS) {
				return fail(c.remedy, "%s (%s)", c.text, err)
			}
		}
	}
	switch {
	case join != "":
		return fail("check that the agents in retry_join run, and that TCP and UDP reach them on port 8301", "it has not joined the others: %s", join)
	case feed != "":
		return warn("check that the servers run, and can be reached on port 8300", "no server sends it the catalog: %s", feed)
	}
	return ok("no errors between this agent and the others")
}

// checkHealthChecks reports on the health checks that the agent runs itself.
func checkHealthChecks(ctx context.Context, c *agentInfo) []Finding {
	checks, err := c.Agent.AgentChecks(ctx, client.Query{})
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	critical := 0 // includes maintenance
	for _, k := range checks {
		if k.Status == "critical" {
			critical++
		}
	}
	return evaluateHealthChecks(critical, len(checks))
}

func evaluateHealthChecks(critical, all int) []Finding {
	state := fmt.Sprintf("%d of %d are critical", critical, all)
	switch {
	case all == 0:
		return ok("the agent runs none")
	case critical == all && all > 1:
		return fail("`muster checks` shows their output. If several fail together, look at what they share: the network of this machine, a database, or maintenance",
			"%s: DNS returns none of this agent's instances", state)
	case critical > 0:
		return warn("`muster checks` shows their output", "%s", state)
	}
	return ok("%s", state)
}
