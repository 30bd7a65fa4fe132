package rpc

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// A proxied stale read skips a quarantined server.
func TestQuarantinedServerServesNoReads(t *testing.T) {
	c := newCluster(t, 2)
	for _, n := range c.nodes {
		n.serves(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, n.addr) })
	}
	odd, good := c.nodes[0], c.nodes[1]
	odd.quarantined = errors.New("its data differs")
	for _, servers := range [][]string{{odd.addr, good.addr}, {odd.addr}} {
		w := httptest.NewRecorder()
		c.agent(nil, func(f *ForwarderConfig) { f.Servers = func() []string { return servers } }).Proxy().
			ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/k?stale", nil))
		if served := w.Code == http.StatusOK; served != (len(servers) == 2) || served && w.Body.String() != good.addr {
			t.Errorf("with %d servers: %d %s", len(servers), w.Code, w.Body)
		}
	}
}
