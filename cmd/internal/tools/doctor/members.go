package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
	"muster/consensus/gossip"
)

func checkMembers(ctx context.Context, c *agentInfo) []Finding {
	members, err := c.ask.members()
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	if c.reachesNoServer() {
		members = withoutNoServerTag(members, c.self.Config.NodeName)
	}

	var answering []string
	if c.local {
		answering = answeringFailed(ctx, members)
	}

	members = markOtherClusters(ctx, members, c.trustingHost().ForeignCAs)

	return slices.Concat(evaluateMembers(members, answering), checkFormerCluster(c, members), evaluateACLModes(members), evaluateEnrolment(members))
}

// answeringFailed returns the failed members whose gossip address accepts TCP connections and does not belong to an
// alive member.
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
			out = append(out, failed[i].label)
		}
	}
	return out
}

// evaluateMembers reports members that failed, reach no server, or do not use TLS yet. answering lists the failed
// members that still accept TCP connections.
func evaluateMembers(members []api.AgentMember, answering []string) []Finding {
	failed := map[gossip.Mismatch][]string{}
	var gone, unheard []string
	alive, servers, failedServers := 0, 0, 0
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
				if isServer(m) {
					failedServers++
				}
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
	out := evaluateMismatches(failed)
	if len(unheard) > 0 {
		out = append(out, fail("allow UDP and TCP on port 8301 in both directions, and see the agent's log there",
			"%s: gossip fails, although an agent there answers over TCP", shortList(unheard))...)
	}
	if len(gone) > 0 {
		remedy := "check them. `muster force-leave NODE` removes one that is gone for good"
		if failedServers > 0 && failedServers >= servers {
			remedy = "start the servers again: writes need a majority of them. If they run at new addresses, run `muster join ADDRESS`. " +
				"If they are lost, see \"When most servers are lost\" in fix/recovery.md"
		}
		out = append(out, warn(remedy, "%s of %d failed: %s", countOrNone(len(gone)), len(members), shortList(gone))...)
	}
	if names := client.NoServer(members); len(names) > 0 {
		out = append(out, warn("run `muster doctor` there: most often TLS is missing, or a firewall blocks the server port; do not use force-leave",
			"alive, but without a connection to any server, so the catalog may have outdated health for their services: %s", shortList(names))...)
	}
	if names := client.PlainText(members); len(names) > 0 && !enrollsInPlace(members) {
		out = append(out, warn("set verify_outgoing there before you set verify_incoming on servers, which then refuse them",
			"some agents use TLS to reach servers, these do not: %s", shortList(names))...)
	}
	if len(out) > 0 {
		return out
	}
	return ok("%d alive, %s among them", alive, terminal.Count(servers, "server"))
}

// isServer reports whether a member has Consul's role tag for servers.
func isServer(m api.AgentMember) bool { return m.Tags["role"] == "consul" }

func checkVersions(_ context.Context, c *agentInfo) []Finding {
	members, err := c.ask.members()
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}

	versions := evaluateVersions(members, c.self.Config.Own(), c.Version)

	level := levelFacts{info: c.stats(), setting: c.settings.MaxLevel, server: c.settings.ServerMode}
	if c.self.Config.Own() == c.Version {
		level.newest = catalog.Level
	}

	return append(versions, level.evaluate()...)
}

// evaluateVersions compares the versions of the alive members, the agent and this program.
func evaluateVersions(members []api.AgentMember, agent, own string) []Finding {
	by := map[string][]string{}
	for _, m := range members {
		if api.MemberStatus(m.Status) == api.MemberAlive {
			by[m.Version()] = append(by[m.Version()], m.Name)
		}
	}
	var out []Finding
	if old := client.TooOld(members); len(old) > 0 {
		out = fail(catalog.TooOldRemedy, "these members run a release that is too old for %s: %s", agent, shortList(old))
	} else if len(by) > 1 {
		var groups []string
		for build, names := range by {
			slices.Sort(names)
			groups = append(groups, fmt.Sprintf("%s on %s", cmp.Or(build, "unknown"), shortList(names)))
		}
		slices.Sort(groups)
		out = warn("finish the upgrade", "members run different versions: %s", shortList(groups))
	}
	if own != agent {
		out = append(out, warn("restart the agent if you have installed a new program", "the agent is %s, this program is %s", agent, own)...)
	}
	if len(out) == 0 {
		return ok("all members are %s", agent)
	}
	return out
}

// LostDatacenters describes each unreachable datacenter: since when, and the age of the local copy of its catalog.
func LostDatacenters(others map[string]api.OtherDatacenter) []string {
	var out []string
	for _, dc := range slices.Sorted(maps.Keys(others)) {
		if d := others[dc]; d.LostSince != nil {
			held := "there is no copy of its catalog"
			if d.CopyAge != "" {
				held = "the copy of its catalog is " + d.CopyAge + " old"
			}
			out = append(out, fmt.Sprintf("%s since %s (%s)", dc, d.LostSince.UTC().Format(time.RFC3339), held))
		}
	}
	return out
}

func checkDatacenters(_ context.Context, c *agentInfo) []Finding {
	return evaluateDatacenters(c.self.Datacenters)
}

func evaluateDatacenters(others map[string]api.OtherDatacenter) []Finding {
	if lost := LostDatacenters(others); len(lost) > 0 {
		return warn("check that its servers run, and can be reached on port 8302 (TCP and UDP) and 8300 (TCP). "+
			"If it is gone for good: `muster force-leave -wan -prune SERVER.DATACENTER` for each of its servers, which `muster members -wan` lists",
			"out of reach, so answers about it are stale: %s", strings.Join(lost, "; "))
	}
	if len(others) == 0 {
		return ok("no other is known")
	}
	return ok("%s in reach: %s", terminal.Count(len(others), "other"), shortList(slices.Sorted(maps.Keys(others))))
}

// gossipFacts describes how well members reach each other.
type gossipFacts struct {
	dialled     int           // addresses tried over TCP
	unreachable []error       // one for each address that did not answer
	lag         float64       // muster_gossip_strain: from 0 (keeps up with gossip) to 7
	alive       int           // members
	udpAnswered bool          // the agent reports a reply over UDP
	udpReplyAge time.Duration // of the last one
	udpSilence  time.Duration // 0 unless replies are overdue
	starved     bool          // the agent is short of CPU
	hasLag      bool          // lag is known
}

// Limits on the addresses that are dialled, in total and at a time.
const (
	maxDialled         = 64
	maxConcurrentDials = 16
)

func checkGossip(ctx context.Context, c *agentInfo) []Finding {
	members, err := c.ask.members()
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	f := gossipFacts{starved: c.stats().Flag(stats.Starved)}
	var addresses []address
	for _, m := range members {
		if api.MemberStatus(m.Status) != api.MemberAlive {
			continue // the members check reports it
		}
		f.alive++
		if m.Name == c.settings.NodeName {
			continue
		}
		addresses = append(addresses, address{m.Name + " gossip", gossipAddress(m)})
		if isServer(m) && !c.reachesNoServer() {
			addresses = append(addresses, address{m.Name + " server port", net.JoinHostPort(m.Addr, m.Tags["port"])})
		}
	}
	f.dialled = min(len(addresses), maxDialled)
	f.unreachable = unreachableAddrs(ctx, addresses[:f.dialled])
	if values, err := c.ask.metrics(); err == nil {
		f.lag, f.hasLag = metricValue(values, "muster_gossip_strain", map[string]string{"pool": "lan"})
	}
	f.udpReplyAge, f.udpAnswered = c.stats().Duration(stats.LAN.LastUDPReply())
	f.udpSilence, _ = c.stats().Duration(stats.LAN.UDPSilence())

	// An IPv4-only host cannot reach IPv6 addresses, and need not: other members relay its gossip, or have a second address.
	if f.udpAnswered || (c.self.Coord != nil && wasMeasured(c.self.Coord)) {
		f.dialled -= len(f.unreachable)
		f.unreachable = slices.DeleteFunc(f.unreachable, func(err error) bool {
			return errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL)
		})
		f.dialled += len(f.unreachable)
	}
	return f.evaluate()
}

// wasMeasured reports whether an answered ping has changed a coordinate. Its error alone does not tell: on a busy
// machine the times of pings vary so much that the error stays at its initial value, which is also its limit.
func wasMeasured(at *catalog.Coordinate) bool {
	return at.Error < initialCoordinateError || slices.ContainsFunc(at.Vec, func(part float64) bool { return part != 0 })
}

const (
	initialCoordinateError = 1.5             // error of a network coordinate before the first answered ping
	recentReply            = 5 * time.Second // an older reply does not show that UDP works now
	highLag                = 3
)

func (f gossipFacts) evaluate() []Finding {
	udp := "allow UDP on port 8301 in both directions. If it is allowed, other members may be too busy"
	if f.starved {
		udp = cpuFirst
	}

	dropped := slices.ContainsFunc(f.unreachable, func(err error) bool { return !isRefused(err) })

	var unreachable []string
	for _, err := range f.unreachable {
		unreachable = append(unreachable, err.Error())
	}

	switch {
	case len(f.unreachable) > 0 && !dropped:
		return fail("check that the agent runs there: the host answers, but refuses the connection. An agent that has just stopped still counts as alive. If it runs, a firewall rejects the port",
			"TCP from this machine does not reach %s", shortList(unreachable))
	case len(f.unreachable) > 0:
		return fail("allow TCP and UDP on port 8301, and TCP on port 8300 of servers", "TCP from this machine does not reach %s", shortList(unreachable))
	case f.udpSilence > 0:
		return warn(udp, "TCP reaches %s of other members, but none has answered the agent over UDP for %s",
			terminal.Count(f.dialled, "port"), f.udpSilence)
	case f.hasLag && f.lag >= highLag:
		return warn(udp, "TCP reaches %s of other members, but the agent falls behind: gossip lag %.0f (0 is best, 7 worst)", terminal.Count(f.dialled, "port"), f.lag)
	case f.alive <= 1:
		return ok("no other member is alive")
	}
	text := fmt.Sprintf("TCP reaches %s of other members", terminal.Count(f.dialled, "port"))
	switch {
	case f.udpAnswered && f.udpReplyAge <= recentReply:
		text += ", and UDP works"
	case f.udpAnswered:
		text += fmt.Sprintf(", and the last reply over UDP came %s ago", f.udpReplyAge)
	}
	return ok("%s; gossip lag %.0f (0 is best, 7 worst)", text, f.lag)
}

func gossipAddress(m api.AgentMember) string {
	return net.JoinHostPort(m.Addr, strconv.Itoa(int(m.Port)))
}

// address is a TCP address with a label for messages.
type address struct{ label, addr string }

// unreachableAddrs dials addresses and describes those that do not answer, in order.
func unreachableAddrs(ctx context.Context, all []address) []error {
	var out []error
	for i, err := range dial(ctx, all) {
		if err != nil {
			out = append(out, fmt.Errorf("%s (%w)", all[i].label, err))
		}
	}
	return out
}

// isRefused reports whether a host has answered that nothing listens on a port.
func isRefused(err error) bool {
	const refusedOnWindows = syscall.Errno(10061) // WSAECONNREFUSED
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows)
}

// dial tries addresses over TCP and returns one error for each, nil if it answers.
func dial(ctx context.Context, all []address) []error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	errs := make([]error, len(all))
	slots := make(chan struct{}, maxConcurrentDials)
	var tried sync.WaitGroup
	for i, a := range all {
		tried.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", a.addr)
			if errs[i] = err; err == nil {
				_ = conn.Close()
			}
		})
	}
	tried.Wait()
	return errs
}

// dialTimeout applies to all addresses together.
const dialTimeout = 3 * time.Second
