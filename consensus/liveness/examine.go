package liveness

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/state"
)

// An examination runs in steps of running time. So the own delay of this process takes no time from the member.
const (
	step = 100 * time.Millisecond
	// minSteps is the length of an examination whose witnesses report in time. Witnesses are asked until maxSteps, and a
	// late report counts until lateSteps.
	minSteps  = int(DefaultSilence / step)
	maxSteps  = minSteps + 10
	lateSteps = maxSteps + 20

	witnessCount = 3 // asked at a time
	portCount    = 3 // of instances, tried at a time
	portTimeout  = 4 * step
)

// Prober reaches other members. gossip.Pool implements it.
type Prober interface {
	// Reach pings a member until it answers or ctx ends.
	Reach(ctx context.Context, name string) bool
	// AskWitness asks one member to reach another, and waits for its report until ctx ends.
	AskWitness(ctx context.Context, witness, name string, overTCP bool) (reached, reported bool)
	// Accepts reports whether an address accepts a TCP connection.
	Accepts(at netip.AddrPort, timeout time.Duration) bool
}

// examination is one attempt to reach a member.
type examination struct {
	prober  Prober
	member  Member
	catalog *state.Snapshot
	// witnesses returns the members that may be asked now. It is nil if only the examiner tries.
	witnesses func() []string
	own       *owndelay.Meter
	work      *sync.WaitGroup
	// timelyFindings counts the monitor's examinations that witnesses have confirmed within maxSteps.
	timelyFindings *atomic.Uint64

	asked     map[string]bool // the witnesses
	confirmed atomic.Bool     // a witness has failed to reach the member
	serving   atomic.Bool     // a port has accepted a connection
}

// run returns NoFinding if it reached the member, or if ctx has ended.
func (x *examination) run(ctx context.Context) Finding {
	ctx, reached := context.WithCancel(ctx)
	defer reached()
	x.work.Go(func() {
		if x.prober.Reach(ctx, x.member.Name) {
			reached()
		}
	})

	timelyBefore := x.timelyFindings.Load()
	for n := 1; n <= maxSteps; n++ {
		if x.own.Sleep(ctx, step) != nil {
			return NoFinding
		}
		if x.witnesses == nil {
			continue
		}

		if n >= minSteps && len(x.asked) == 0 {
			return x.findingByPorts()
		}
		if n >= minSteps && x.confirmed.Load() {
			x.timelyFindings.Add(1)
			return x.findingByPorts()
		}

		// The first witnesses may have died with the member, or UDP may be blocked.
		if n == 1 || (n%3 == 0 && !x.confirmed.Load()) {
			x.askWitnesses(ctx, n >= minSteps, reached)
		}
		if n == 2 || n == 4 {
			x.tryPorts()
		}
	}

	// When many hosts die together, witnesses report in time on some, and drop the other requests. Those need a new
	// examination, and no wait.
	if len(x.asked) == 0 || x.timelyFindings.Load() != timelyBefore {
		return Unconfirmed
	}
	return x.awaitLateReport(ctx)
}

// awaitLateReport waits for the witnesses that were asked, while one of them is still heard. The pings go on.
//
// A witness that runs for 10 ms in each 150 ms keeps its lease, but needs 2 s for a report. If it is the only one, every
// examination would end too early, and a dead host would stay in DNS.
func (x *examination) awaitLateReport(ctx context.Context) Finding {
	wasAsked := func(witness string) bool { return x.asked[witness] }

	for n := maxSteps; !x.confirmed.Load(); n++ {
		if n == lateSteps || !slices.ContainsFunc(x.witnesses(), wasAsked) {
			return Unconfirmed
		}
		if x.own.Sleep(ctx, step) != nil {
			return NoFinding
		}
	}

	// The last attempt at the ports is seconds old, and the network may be back.
	x.tryPorts()
	if x.own.Sleep(ctx, portTimeout) != nil {
		return NoFinding
	}
	return x.findingByPorts()
}

// askWitnesses asks a few witnesses in the background, and calls reached if one reaches the member.
func (x *examination) askWitnesses(ctx context.Context, overTCP bool, reached func()) {
	if x.asked == nil {
		x.asked = map[string]bool{}
	}

	for _, w := range x.pickWitnesses() {
		x.asked[w] = true
		x.work.Go(func() {
			if ok, reported := x.prober.AskWitness(ctx, w, x.member.Name, overTCP); ok {
				reached()
			} else if reported {
				x.confirmed.Store(true)
			}
		})
	}
}

// tryPorts connects to the member's ports in the background, unless one has already accepted.
func (x *examination) tryPorts() {
	if x.serving.Load() {
		return
	}

	for _, at := range x.ports() {
		x.work.Go(func() {
			if x.prober.Accepts(at, portTimeout) {
				x.serving.Store(true)
			}
		})
	}
}

// findingByPorts returns the finding for an agent that nobody reaches.
func (x *examination) findingByPorts() Finding {
	if x.serving.Load() {
		return Serving
	}
	return Unreachable
}

// pickWitnesses draws some witnesses. It prefers other localities than the member's.
func (x *examination) pickWitnesses() []string {
	all := x.witnesses()
	var drawn []string
	for i, from := 0, rand.IntN(max(len(all), 1)); i < len(all) && len(drawn) < 4*witnessCount; i++ {
		if w := all[(from+i)%len(all)]; w != x.member.Name {
			drawn = append(drawn, w)
		}
	}
	rand.Shuffle(len(drawn), func(i, j int) { drawn[i], drawn[j] = drawn[j], drawn[i] })
	place := func(name string) catalog.Locality {
		if n := x.catalog.Node(name); n != nil && n.Locality != nil {
			return *n.Locality
		}
		return catalog.Locality{}
	}
	own := place(x.member.Name)
	slices.SortStableFunc(drawn, func(a, b string) int { return cmp.Compare(own.To(place(b)), own.To(place(a))) })
	return drawn[:min(len(drawn), witnessCount)]
}

// ports returns the ports that show whether the member's host still runs.
//
// The kernel accepts connections for a frozen agent. Its gossip port may be the only one that a firewall lets the leader
// reach, and it also speaks for instances at the addresses of containers. A crashed agent has only its instances' ports.
func (x *examination) ports() []netip.AddrPort {
	return append(x.instancePorts(), netip.AddrPortFrom(x.member.Addr, x.member.Port))
}

// instancePorts returns a few ports of the member's passing instances. They are all at the member's own address, so a
// registration cannot make the leader connect to another host.
func (x *examination) instancePorts() (ports []netip.AddrPort) {
	for _, i := range x.catalog.InstancesOn(x.member.Name) {
		at := netip.AddrPortFrom(x.member.Addr, uint16(i.Port))
		if i.Port == 0 || i.ID == catalog.ServersService || i.Address != "" && i.Address != x.member.Addr.String() || slices.Contains(ports, at) {
			continue
		}
		if e := x.catalog.EntryOf(i); e.Status().Healthy() {
			if ports = append(ports, at); len(ports) == portCount {
				break
			}
		}
	}
	return ports
}
