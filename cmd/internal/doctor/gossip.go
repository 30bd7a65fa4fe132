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

// gossipFacts are what shows whether members reach one another.
type gossipFacts struct {
	asked    int      // addresses that were tried by TCP
	closed   []string // those that nobody answered at, and why
	strain   float64  // how far the agent falls behind the pace of gossip: 0 keeps up, 7 is the most
	alive    int      // members
	met      bool     // a ping by UDP was answered
	unmet    bool     // none ever was
	uptime   time.Duration
	measured bool // strain is known
}

// maxDialled bounds how many addresses of members are tried, and atOnce how many at a time.
const (
	maxDialled = 64
	atOnce     = 16
)

func lookAtGossip(ctx context.Context, c *chart) []Finding {
	members, err := c.Agent.Members(ctx, false, "")
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	var f gossipFacts
	var addresses []address
	for _, m := range members {
		if api.MemberStatus(m.Status) != api.MemberAlive {
			continue // that it has failed is told already
		}
		f.alive++
		if m.Name == c.set.NodeName {
			continue
		}
		addresses = append(addresses, address{m.Name + " gossip", gossipAddress(m)})
		if isServer(m) {
			addresses = append(addresses, address{m.Name + " server port", net.JoinHostPort(m.Addr, m.Tags["port"])})
		}
	}
	f.asked = min(len(addresses), maxDialled)
	f.closed = closed(ctx, addresses[:f.asked])
	if text, err := c.Agent.Metrics(ctx); err == nil {
		f.strain, f.measured = figure(text, `muster_gossip_strain{pool="lan"}`)
	}
	if at := c.self.Coord; at != nil {
		f.met, f.unmet = at.Error < nowhere, at.Error >= nowhere
	}
	if f.met { // a host with IPv4 alone has no way to IPv6 addresses, and needs none: others pass on what it says, or have a second one
		f.asked -= len(f.closed)
		f.closed = slices.DeleteFunc(f.closed, func(why string) bool {
			return strings.Contains(why, syscall.ENETUNREACH.Error()) || strings.Contains(why, syscall.EADDRNOTAVAIL.Error())
		})
		f.asked += len(f.closed)
	}
	f.uptime, _ = time.ParseDuration(c.stat("runtime", "uptime")) // 0 when it does not tell: then nothing is made of unmet
	return f.judge()
}

const (
	nowhere  = 1.5              // error of a coordinate that no answered ping has moved
	settle   = 30 * time.Second // by which time each of a few members has been pinged
	strained = 3
)

func (f gossipFacts) judge() []Finding {
	const udp = "allow UDP on port 8301 in both directions. If it is allowed, the machine may be too busy"
	switch {
	case len(f.closed) > 0:
		return fail("allow TCP and UDP on port 8301, and TCP on port 8300 of servers", "TCP from this machine does not reach %s", some(f.closed))
	case f.alive > 1 && f.unmet && f.uptime > settle:
		return warn(udp, "TCP reaches %s of other members, but none has ever answered the agent over UDP", terminal.Count(f.asked, "port"))
	case f.measured && f.strain >= strained:
		return warn(udp, "TCP reaches %s of other members, but the agent falls behind: strain %.0f of 7", terminal.Count(f.asked, "port"), f.strain)
	case f.alive <= 1:
		return ok("no other member is alive")
	}
	text := fmt.Sprintf("TCP reaches %s of other members", terminal.Count(f.asked, "port"))
	if f.met {
		text += ", and UDP works"
	}
	return ok("%s, strain %.0f of 7", text, f.strain)
}

func gossipAddress(m api.AgentMember) string {
	return net.JoinHostPort(m.Addr, strconv.Itoa(int(m.Port)))
}

// address is where somebody is to be reached.
type address struct{ who, at string }

// closed tries addresses by TCP and lists those that do not answer, in their order.
func closed(ctx context.Context, all []address) []string {
	var out []string
	for i, err := range dial(ctx, all) {
		if err != nil {
			out = append(out, fmt.Sprintf("%s (%v)", all[i].who, err))
		}
	}
	return out
}

// dial tries addresses by TCP and returns an error for each, nil for one that answers.
func dial(ctx context.Context, all []address) []error {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	errs := make([]error, len(all))
	places := make(chan struct{}, atOnce)
	var tried sync.WaitGroup
	for i, a := range all {
		tried.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", a.at)
			if errs[i] = err; err == nil {
				_ = conn.Close()
			}
		})
	}
	tried.Wait()
	return errs
}

// dialTime is how long all of them have to answer.
const dialTime = 3 * time.Second
