package rpc

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// certifiedConn stands for a connection of the server port with TLS.
type certifiedConn struct {
	net.Conn
	expiry time.Time
}

func (c certifiedConn) Expiry() time.Time { return c.expiry }

func TestNoWriteIsCutByTheExpiryOfItsConnection(t *testing.T) {
	const lifetime, writeTime, writes = time.Minute, 7 * time.Second, 30

	inVirtualTime(t, 1, func(t *testing.T, c *cluster) {
		dial := func(ctx context.Context, dc, addr string) (net.Conn, error) {
			conn, err := c.dial(ctx, dc, addr)
			if err != nil {
				return nil, err
			}

			time.AfterFunc(lifetime, func() { conn.Close() })
			return certifiedConn{conn, time.Now().Add(lifetime)}, nil
		}
		f := c.agent(nil, func(cfg *ForwarderConfig) { cfg.Dial = dial })
		c.nodes[0].serves(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(writeTime)
			io.WriteString(w, r.RemoteAddr)
		})

		used := map[string]bool{}
		for i := range writes {
			w := httptest.NewRecorder()
			f.Proxy().ServeHTTP(w, httptest.NewRequest("PUT", "/v1/acl/token", nil))
			if w.Code != http.StatusOK {
				t.Errorf("write %d: %d %q", i+1, w.Code, w.Body)
			}
			used[w.Body.String()] = true
		}
		if got := len(used); got != 6 {
			t.Errorf("%d connections, want 6: five writes begin in half a lifetime", got)
		}

		time.Sleep(clientIdle + time.Second)
		f.conns.mu.Lock()
		defer f.conns.mu.Unlock()
		if open := len(f.conns.open); open > 0 {
			t.Errorf("%d idle connections stay open", open)
		}
	})
}
