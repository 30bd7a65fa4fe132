package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
	"muster/consensus/gossip"
)

func lookAtMembers(ctx context.Context, c *chart) []Finding {
	members, err := c.Agent.Members(ctx, false, "")
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	var answering []string
	if c.here {
		answering = answeringFailed(ctx, members)
	}
	return append(judgeMembers(members, answering), judgeACLModes(members)...)
}

// answeringFailed are the names of failed members at whose address an agent answers by TCP, and not under another name.
func answeringFailed(ctx context.Context, members []api.AgentMember) []string {
	taken := map[string]bool{}
	for _, m := range members {
		if api.MemberStatus(m.Status) == api.MemberAlive {
			taken[gossipAddress(m)] = true
		}
	}
	var failed []address
	for _, m := range members {
		if at := gossipAddress(m); api.MemberStatus(m.Status) == api.MemberFailed && !taken[at] && len(failed) < maxDialled {
			failed = append(failed, address{m.Name, at})
		}
	}
	var out []string
	for i, err := range dial(ctx, failed) {
		if err == nil {
			out = append(out, failed[i].who)
		}
	}
	return out
}

// judgeMembers looks for members that failed, that reach no server, and that still speak plain text. answering are failed
// ones where an agent answers nevertheless.
func judgeMembers(members []api.AgentMember, answering []string) []Finding {
	failed := map[gossip.Mismatch][]string{}
	var gone, unheard []string
	alive, servers := 0, 0
	for _, m := range members {
		switch api.MemberStatus(m.Status) {
		case api.MemberFailed:
			switch why := gossip.Mismatch(m.Tags[api.TagMismatch]); {
			case why != "":
				failed[why] = append(failed[why], m.Name)
			case slices.Contains(answering, m.Name):
				unheard = append(unheard, m.Name)
			default:
				gone = append(gone, m.Name)
			}
		case api.MemberAlive:
			alive++
			if isServer(m) {
				servers++
			}
		}
	}
	slices.Sort(gone)
	slices.Sort(unheard)
	out := judgeMismatches(failed)
	if len(unheard) > 0 {
		out = append(out, fail("allow UDP and TCP on port 8301 in both directions, and see the agent's log there",
			"%s: gossip fails, although an agent there answers over TCP", some(unheard))...)
	}
	if len(gone) > 0 {
		out = append(out, warn("check them. `muster force-leave NODE` removes one that is gone for good",
			"%s of %d failed: %s", many(len(gone)), len(members), some(gone))...)
	}
	if names := client.NoServer(members); len(names) > 0 {
		out = append(out, warn("run `muster doctor` there: most often TLS is missing, or a firewall blocks the server port; do not use force-leave",
			"alive, but without a connection to any server, so the health of their services is unknown: %s", some(names))...)
	}
	if names := client.PlainText(members); len(names) > 0 {
		out = append(out, warn("set verify_outgoing there before you set verify_incoming on servers, which then refuse them",
			"some agents use TLS to reach servers, these do not: %s", some(names))...)
	}
	if len(out) > 0 {
		return out
	}
	return ok("%d alive, %s among them", alive, terminal.Count(servers, "server"))
}

// isServer reports whether a member is a server, by the role that Consul gives one.
func isServer(m api.AgentMember) bool { return m.Tags["role"] == "consul" }

func lookAtVersions(ctx context.Context, c *chart) []Finding {
	members, err := c.Agent.Members(ctx, false, "")
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return judgeVersions(members, c.self.Config.Own(), c.Version)
}

// judgeVersions compares the builds of the members that are there, of the agent that was asked, and of the program that asks.
func judgeVersions(members []api.AgentMember, agent, own string) []Finding {
	by := map[string][]string{}
	for _, m := range members {
		if api.MemberStatus(m.Status) == api.MemberAlive {
			by[m.Version()] = append(by[m.Version()], m.Name)
		}
	}
	var out []Finding
	if len(by) > 1 {
		var groups []string
		for build, names := range by {
			slices.Sort(names)
			groups = append(groups, fmt.Sprintf("%s on %s", cmp.Or(build, "unknown"), some(names)))
		}
		slices.Sort(groups)
		out = warn("finish the upgrade", "members run different versions: %s", some(groups))
	}
	if own != agent {
		out = append(out, warn("restart the agent if you have installed a new program", "the agent is %s, this program is %s", agent, own)...)
	}
	if len(out) == 0 {
		return ok("all members are %s", agent)
	}
	return out
}
