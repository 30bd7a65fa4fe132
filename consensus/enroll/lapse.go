package enroll

import (
	"context"
	"crypto/tls"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
)

// Status is what the servers say about an enrolled host.
type Status int

// The statuses.
const (
	Unconfirmed Status = iota // no server has answered, or none knows the host
	Admitted
	Lapsed // revoked only for its absence
	Barred // revoked for another reason
)

// Status asks all servers of a ticket about the host's certificate, and returns the first clear answer. It needs CAs,
// and sends no secret. The wait is short, because the agent of a container starts only after it.
func (h Host) Status(ctx context.Context, t Ticket, own *tls.Certificate) Status {
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	c := client{dial: h.Dial, name: t.Name, cas: fingerprints(h.CAs), own: own}
	servers := slices.Compact(slices.Sorted(slices.Values(t.Servers)))
	answers := make(chan Status, len(servers))
	for _, addr := range servers {
		work.Go(func() { answers <- statusIn(c.ask(ctx, addr, request{Renew: true})) })
	}
	for range servers {
		if s := <-answers; s != Unconfirmed {
			return s
		}
	}
	return Unconfirmed
}

func statusIn(r reply, err error) Status {
	switch {
	case err == nil:
		return Admitted
	case r.Lapsed:
		return Lapsed
	case isRevocation(err):
		return Barred
	}
	return Unconfirmed
}

// AwaitReturn repeats an attempt to enroll again while no server serves this agent. It returns true when that has
// worked, and false when ctx ends. It does not rely on gossip, whose key may have changed meanwhile.
func AwaitReturn(ctx context.Context, node Follower, attempt func() (bool, error), log *slog.Logger) bool {
	backoff := wait.Backoff{Min: 5 * time.Second, Max: 30 * time.Second}
	failures := throttle.Log{Interval: time.Minute, MaxInterval: time.Hour}
	for wait.Sleep(ctx, backoff.Next()) == nil {
		if node.IsServed() {
			backoff.Reset()
			continue
		}
		switch returned, err := attempt(); {
		case returned:
			log.Info("this host was revoked for its absence, and has enrolled again")
			return true
		case err != nil && ctx.Err() == nil && failures.Allow():
			log.Warn("this host cannot enroll again", "error", err)
		}
	}
	return false
}
