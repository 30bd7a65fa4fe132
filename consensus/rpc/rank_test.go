package rpc

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"
)

// withCutOffServer runs a test with a client whose preferred server says that it is cut off. Servers answer with their
// address.
func withCutOffServer(t *testing.T, name string, test func(t *testing.T, f *Forwarder, cutOff *node, others []*node)) {
	t.Run(name, func(t *testing.T) {
		inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
			ranked := c.ranked(c.agent(nil))
			c.lead(ranked[1].addr)
			c.serveAll(func(n *node, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, n.addr) })

			f := c.agent(nil, func(cfg *ForwarderConfig) {
				cfg.CutOff = func() []string { return []string{ranked[0].addr} }
			})
			test(t, f, ranked[0], ranked[1:])
		})
	})
}

func TestCutOffServerComesLast(t *testing.T) {
	withCutOffServer(t, "behind servers that have just failed", func(t *testing.T, f *Forwarder, cutOff *node, others []*node) {
		for _, n := range others {
			f.balancer.fail(n.addr)
		}

		if get(f.ProxyForClient(), "/v1/kv/?keys").Body.String() == cutOff.addr {
			t.Error("the cut-off server has got the list of keys")
		}

		fd := open(t, f, "")
		defer fd.Close()
		if fd.Server() == cutOff.addr {
			t.Error("the cut-off server has got the feed")
		}
	})

	withCutOffServer(t, "behind a feed that is not current", func(t *testing.T, f *Forwarder, cutOff *node, others []*node) {
		fd := open(t, f, "")
		defer fd.Close()
		cutOff.lead("")

		want := []string{others[1].addr, others[0].addr, cutOff.addr}
		if got := f.rank(f.cfg.Servers()); !slices.Equal(got, want) {
			t.Errorf("the order is %v, want %v", got, want)
		}
	})

	withCutOffServer(t, "it answers if the others are gone", func(t *testing.T, f *Forwarder, cutOff *node, others []*node) {
		for _, n := range others {
			n.die()
		}

		if got := get(f.ProxyForClient(), "/v1/kv/?keys&stale").Body.String(); got != cutOff.addr {
			t.Errorf("a stale read gets %q", got)
		}
	})

	withCutOffServer(t, "it comes first once no other can be dialed", func(t *testing.T, f *Forwarder, cutOff *node, others []*node) {
		for _, n := range others {
			n.die()
		}
		get(f.ProxyForClient(), "/v1/kv/?keys&stale")
		time.Sleep(time.Second)

		if got := f.order(f.cfg.Servers()); got[0] != cutOff.addr {
			t.Errorf("the order is %v, so a feed would time out before it gets to %s", got, cutOff.addr)
		}
	})
}

func TestSparesServeOnlyWhileNoOtherServerCanBeDialed(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
		usual, spare := c.Peers()[:2], c.Peers()[2]
		c.serveAll(func(n *node, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, n.addr) })
		f := c.agent(nil, func(cfg *ForwarderConfig) {
			cfg.Servers = func() []string { return slices.Clone(usual) }
			cfg.Spares = func() []string { return []string{spare} }
			cfg.Hold = time.Second
		})

		for i, want := range []string{usual[1], spare} {
			c.nodes[i].die()
			f.balancer.fail(usual[1])

			if got := get(f.Proxy(), "/v1/kv/k").Body.String(); got != want {
				t.Errorf("after the loss of %d servers, the answer is %q, want %q", i+1, got, want)
			}
		}
	})
}
