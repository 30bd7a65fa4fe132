package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"muster/catalog/client"
	"muster/catalog/pkg/wait"
)

const (
	sessionTTL   = 15 * time.Second
	sessionRenew = 5 * time.Second // interval and timeout of renewals
	sessionRetry = time.Second     // after a failed renewal
	// cleanupTimeout limits releasing a lock or destroying a session.
	cleanupTimeout = 5 * time.Second
)

// errSessionLost is the cause with which a lost session cancels its context.
var errSessionLost = errors.New("the session has ended")

// heldSession is a session that is renewed until end is called, even while an interrupted command cleans up.
type heldSession struct {
	id    string
	ctx   context.Context // cancelled with errSessionLost if the session is lost
	agent *client.Client
	until atomic.Pointer[time.Time]
	lose  context.CancelCauseFunc
	stop  context.CancelFunc
	done  chan struct{}
}

func holdSession(ctx context.Context, agent *client.Client, s client.Session) (*heldSession, error) {
	s.TTL = sessionTTL
	sent := time.Now()
	id, err := agent.CreateSession(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("create a session: %w", err)
	}
	h := &heldSession{id: id, agent: agent, done: make(chan struct{})}
	h.extend(sent)
	h.ctx, h.lose = context.WithCancelCause(ctx)
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx))
	h.stop = stop
	go h.renew(renewing)
	return h, nil
}

// extend records a renewal by the time it was sent. The servers count the TTL from its arrival, which is later.
func (h *heldSession) extend(sent time.Time) {
	until := sent.Add(sessionTTL)
	h.until.Store(&until)
}

// validUntil returns the earliest time at which the session can expire.
func (h *heldSession) validUntil() time.Time { return *h.until.Load() }

// renew renews the session until ctx ends. The session is lost if the agent no longer knows it, or if validUntil
// passes.
func (h *heldSession) renew(ctx context.Context) {
	defer close(h.done)
	for delay := sessionRenew; wait.Sleep(ctx, delay) == nil; {
		sent := time.Now()
		try, cancel := context.WithTimeout(ctx, min(sessionRenew, h.validUntil().Sub(sent)))
		err := h.agent.RenewSession(try, h.id)
		cancel()
		left := time.Until(h.validUntil())
		switch {
		case err == nil && left > 0:
			h.extend(sent)
			delay = sessionRenew
		case left <= 0, client.IsNotFound(err):
			h.lose(errSessionLost)
			return
		default:
			delay = min(wait.Jitter(sessionRetry), left)
		}
	}
}

// end stops the renewals and destroys the session.
func (h *heldSession) end() error {
	h.stop()
	<-h.done
	h.lose(nil)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), cleanupTimeout)
	defer cancel()
	return h.agent.DestroySession(ctx, h.id)
}

// sessionClient returns the client for a datacenter, and the node for a session there. An empty node means the agent's
// own. A session needs a node in its datacenter, so a remote one uses one of the servers there.
func sessionClient(ctx context.Context, agent *client.Client, dc string) (remote *client.Client, node string, err error) {
	if dc == "" {
		return agent, "", nil
	}
	self, err := agent.Self(ctx)
	if err != nil {
		return nil, "", err
	}
	if strings.EqualFold(self.Config.Datacenter, dc) {
		return agent, "", nil
	}
	remote = agent.In(dc)
	servers, err := remote.Health(ctx, "consul", true, client.Query{})
	if err != nil {
		return nil, "", fmt.Errorf("datacenter %s: %w", dc, err)
	}
	if len(servers) == 0 {
		return nil, "", fmt.Errorf("datacenter %s has no healthy server", dc)
	}
	return remote, servers[0].Node.Node, nil
}
