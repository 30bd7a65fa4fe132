package rpc

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"muster/catalog/view"
)

// dialFunc replaces an agent's connections to one server.
type dialFunc func(ctx context.Context) (net.Conn, error)

// hangs is a paused server with TLS, where the handshake is part of the dial.
func hangs(ctx context.Context) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// down is a server whose port is closed.
func down(context.Context) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
}

// answers returns a server that reads a request, writes a response and closes the connection.
func answers(response string) dialFunc {
	return func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			_, _ = far.Read(make([]byte, http.DefaultMaxHeaderBytes))
			_, _ = io.WriteString(far, response)
		}()
		return near, nil
	}
}

func distrusted(context.Context) (net.Conn, error) { return nil, x509.UnknownAuthorityError{} }

func TestFeedRejected(t *testing.T) {
	forbids := answers("HTTP/1.1 403 Forbidden\r\n\r\n")

	for name, row := range map[string]struct {
		fault    func(*node)
		dials    []dialFunc // for the two servers
		rejected bool
		forToken bool
	}{
		"the servers give a feed":      {},
		"the servers are down":         {fault: (*node).die},
		"the servers are not ready":    {fault: func(n *node) { n.ready.Store(false) }},
		"the servers read nothing":     {fault: func(n *node) { n.t.Cleanup(n.ln.freeze()) }},
		"the handshakes get no answer": {dials: []dialFunc{hangs, hangs}},
		"the servers close at once":    {dials: []dialFunc{answers(""), answers("")}, rejected: true},
		"only the first one closes":    {dials: []dialFunc{answers(""), hangs}, rejected: true},
		"only the second one closes":   {dials: []dialFunc{hangs, answers("")}, rejected: true},
		"only one refuses the token":   {dials: []dialFunc{down, forbids}, rejected: true, forToken: true},
		"one refuses, and one hangs":   {dials: []dialFunc{hangs, forbids}, rejected: true, forToken: true},
		"the token is refused":         {dials: []dialFunc{forbids, forbids}, rejected: true, forToken: true},
		"a certificate is not trusted": {dials: []dialFunc{distrusted, hangs}, rejected: true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
				dials := map[string]dialFunc{}
				for i, n := range c.nodes {
					if row.fault != nil {
						row.fault(n)
					}
					if row.dials != nil {
						dials[n.addr] = row.dials[i]
					}
				}
				f := c.agent(nil, func(cfg *ForwarderConfig) {
					if row.dials != nil {
						cfg.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return dials[addr](ctx) }
					}
				})

				body, err := f.Feed(t.Context(), "", 0, false)
				if err == nil {
					body.Close()
				}
				if got := f.FeedRejected(); got != row.rejected {
					t.Errorf("rejected: %t, want %t, after %v", got, row.rejected, err)
				}
				if got := errors.Is(err, view.ErrTokenRefused); got != row.forToken {
					t.Errorf("blames the token: %t, want %t, after %v", got, row.forToken, err)
				}

				time.Sleep(rejectionMemory)
				if f.FeedRejected() {
					t.Error("an old rejection still counts")
				}
			})
		})
	}
}
