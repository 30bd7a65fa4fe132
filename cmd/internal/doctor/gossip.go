package doctor

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

// gossipFacts describes how well members reach each other.
type gossipFacts struct {
	dialled          int      // addresses tried over TCP
	unreachable      []string // addresses that did not answer, with the errors
	lag              float64  // muster_gossip_strain: from 0 (keeps up with gossip) to 7
	alive            int      // members
	udpAnswered      bool     // a UDP ping was answered
	udpNeverAnswered bool     // no UDP ping was ever answered
	uptime           time.Duration
	hasLag           bool // lag is known
}

// Limits on the addresses that are dialled, in total and at a time.
const (
	maxDialled         = 64
	maxConcurrentDials = 16
)

func checkGossip(ctx context.Context, c *agentInfo) []Finding {
	members, err := c.Agent.Members(ctx, false, "")
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	var f gossipFacts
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
		if isServer(m) {
			addresses = append(addresses, address{m.Name + " server port", net.JoinHostPort(m.Addr, m.Tags["port"])})
		}
	}
	f.dialled = min(len(addresses), maxDialled)
	f.unreachable = unreachableAddrs(ctx, addresses[:f.dialled])
	if text, err := c.Agent.Metrics(ctx); err == nil {
		f.lag, f.hasLag = metricValue(text, `muster_gossip_strain{pool="lan"}`)
	}
	if at := c.self.Coord; at != nil {
		f.udpAnswered, f.udpNeverAnswered = at.Error < initialCoordinateError, at.Error >= initialCoordinateError
	}
	if f.udpAnswered { // An IPv4-only host cannot reach IPv6 addresses, and need not: other members relay its gossip, or have a second address.
		f.dialled -= len(f.unreachable)
		f.unreachable = slices.DeleteFunc(f.unreachable, func(why string) bool {
			return strings.Contains(why, syscall.ENETUNREACH.Error()) || strings.Contains(why, syscall.EADDRNOTAVAIL.Error())
		})
		f.dialled += len(f.unreachable)
	}
	f.uptime, _ = time.ParseDuration(c.stat("runtime", "uptime")) // 0 if unknown, which suppresses the warning about UDP
	return f.evaluate()
}

const (
	initialCoordinateError = 1.5              // error of a network coordinate before the first answered ping
	pingedAfter            = 30 * time.Second // by then every member of a small cluster has been pinged
	highLag                = 3
)

func (f gossipFacts) evaluate() []Finding {
	const udp = "allow UDP on port 8301 in both directions. If it is allowed, the machine may be too busy"
	switch {
	case len(f.unreachable) > 0:
		return fail("allow TCP and UDP on port 8301, and TCP on port 8300 of servers", "TCP from this machine does not reach %s", shortList(f.unreachable))
	case f.alive > 1 && f.udpNeverAnswered && f.uptime > pingedAfter:
		return warn(udp, "TCP reaches %s of other members, but none has ever answered the agent over UDP", terminal.Count(f.dialled, "port"))
	case f.hasLag && f.lag >= highLag:
		return warn(udp, "TCP reaches %s of other members, but the agent falls behind: strain %.0f of 7", terminal.Count(f.dialled, "port"), f.lag)
	case f.alive <= 1:
		return ok("no other member is alive")
	}
	text := fmt.Sprintf("TCP reaches %s of other members", terminal.Count(f.dialled, "port"))
	if f.udpAnswered {
		text += ", and UDP works"
	}
	return ok("%s, strain %.0f of 7", text, f.lag)
}

func gossipAddress(m api.AgentMember) string {
	return net.JoinHostPort(m.Addr, strconv.Itoa(int(m.Port)))
}

// address is a TCP address with a label for messages.
type address struct{ label, addr string }

// unreachableAddrs dials addresses and describes those that do not answer, in order.
func unreachableAddrs(ctx context.Context, all []address) []string {
	var out []string
	for i, err := range dial(ctx, all) {
		if err != nil {
			out = append(out, fmt.Sprintf("%s (%v)", all[i].label, err))
		}
	}
	return out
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
