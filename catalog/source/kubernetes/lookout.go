package kubernetes

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/parallel"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
)

const (
	// knockPort is muster's gossip port, which firewalls must leave open on every node that could get an agent. On a node
	// without one, the kernel refuses the connection. That proves that the node has power, and no program sees it.
	knockPort = 8301
	// knockTime is how long a knock waits for its answer, and also the time from one round of knocks to the next.
	knockTime = 500 * time.Millisecond
)

// lookout finds the nodes that have lost power, long before Kubernetes does. It knocks at each node, which means that it
// tries to open a connection, and sends nothing. Its [rollCall] decides what the outcomes mean.
type lookout struct {
	network  sockets.Network
	delay    *owndelay.Meter
	log      *slog.Logger
	failures throttle.Log
	changed  chan struct{} // signals new findings, and has room for one signal

	mu     sync.Mutex
	latest findings
}

func newLookout(agent *Agent, log *slog.Logger) *lookout {
	return &lookout{
		network:  sockets.OrSystem(agent.Network),
		delay:    agent.OwnDelay,
		log:      log,
		failures: throttle.Log{Interval: time.Minute, MaxInterval: 24 * time.Hour},
		changed:  make(chan struct{}, 1),
	}
}

// findings returns those of the last round. It may be called while the lookout runs.
func (l *lookout) findings() findings {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latest
}

// run knocks at the nodes until ctx ends. peers returns the present ones, sorted by name.
func (l *lookout) run(ctx context.Context, peers func() []peer) {
	var call rollCall
	for {
		began := time.Now()
		call.update(peers())

		nodes := call.nextRound(began)
		outcomes := parallel.Map(len(nodes), knocksPerRound, func(i int) outcome { return l.knock(ctx, nodes[i].address) })
		if ctx.Err() != nil {
			return
		}

		for i, n := range nodes {
			n.note(outcomes[i], began)
		}
		l.publish(call.judge(time.Now()))

		if wait.Sleep(ctx, knockTime-time.Since(began)) != nil {
			return
		}
	}
}

// knock tries to connect to a node. Its timeout counts only the time in which this agent could run. Otherwise an agent
// that is short of CPU would give up on answers that are waiting in its sockets.
func (l *lookout) knock(ctx context.Context, address netip.Addr) outcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := l.delay.AfterFunc(knockTime, cancel)
	defer stop()

	conn, err := l.network.Dial(ctx, &net.Dialer{KeepAlive: -1}, "tcp", netip.AddrPortFrom(address, knockPort).String())
	switch {
	case err == nil:
		_ = conn.Close() // nothing was sent, so nothing can be lost
		return answered
	case errors.Is(err, syscall.ECONNREFUSED):
		return answered
	case ctx.Err() != nil, errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return missed
	}

	if l.failures.Allow() {
		l.log.Warn("cannot test whether a Kubernetes node is up", "error", err)
	}
	return untried
}

// publish stores new findings, and logs what has changed.
func (l *lookout) publish(now findings) {
	before := l.findings()
	if now.equal(before) {
		return
	}

	for _, node := range now.silent.without(before.silent) {
		l.log.Info("a Kubernetes node does not answer: DNS prefers the pods of other nodes", "node", node, "port", knockPort)
	}
	for _, node := range before.silent.without(now.silent) {
		l.log.Info("DNS follows Kubernetes again for the pods of a node", "node", node)
	}
	for _, node := range now.distrusted.without(before.distrusted) {
		l.log.Warn("a Kubernetes node was silent for a minute although it is ready: its silence is ignored for an hour",
			"node", node, "port", knockPort)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.latest = now
	notify.Signal(l.changed)
}
