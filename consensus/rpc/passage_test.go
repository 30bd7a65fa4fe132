package rpc

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog/view"
)

// twoDatacenters starts three servers in dc1 and one in "us". cut disconnects a server of dc1 from "us".
func twoDatacenters(t *testing.T) (dc1, us *cluster, cut []*atomic.Bool) {
	dc1, us = newCluster(t, 3), newCluster(t, 1)
	for _, n := range dc1.nodes {
		lost := &atomic.Bool{}
		cut = append(cut, lost)
		n.relay = dc1.agent(n, func(cfg *ForwarderConfig) {
			cfg.Node = n.addr
			cfg.Remote = func(string) []string { return us.Peers() }
			cfg.Dial = func(ctx context.Context, dc, addr string) (net.Conn, error) {
				if dc == "us" && lost.Load() {
					return nil, errCut
				}
				return dialTCP(ctx, dc, addr)
			}
		})
	}
	for _, n := range slices.Concat(dc1.nodes, us.nodes) {
		n.server.cfg.Feed = func(string) (view.Source, bool) { s, _ := n.feed("dc1"); return s, true }
	}
	return dc1, us, cut
}

// A server that cannot reach another datacenter asks each of its peers at most once.
func TestProxyViaPeer(t *testing.T) {
	for _, tc := range []struct {
		name   string
		cut    []int
		status int
		asked  []int // the maximum number of requests that each server of dc1 gets from a peer
	}{
		{"all have a way", nil, 200, []int{0, 0, 0}},
		{"one has none", []int{0}, 200, []int{0, 1, 1}},
		{"one has a way", []int{0, 1}, 200, []int{0, 1, 1}},
		{"nobody has one", []int{0, 1, 2}, 500, []int{0, 1, 1}},
	} {
		for _, method := range []string{"GET", "PUT"} {
			t.Run(tc.name+" "+method, func(t *testing.T) {
				dc1, us, cut := twoDatacenters(t)
				us.serveAll(func(_ *node, w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					fmt.Fprintf(w, "us has %q %q", body, r.Header.Get(viaPeerHeader))
				})
				var mu sync.Mutex
				asked := make([]int, 3)
				dc1.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) {
					mu.Lock()
					asked[slices.Index(dc1.nodes, n)]++
					mu.Unlock()
					if r.Header.Get(passedHeader) != passedToServer {
						t.Errorf("passed to %q", r.Header.Get(passedHeader))
					}
					n.relay.ProxyTo("us", us.Peers).ServeHTTP(w, r)
				})
				for _, i := range tc.cut {
					cut[i].Store(true)
				}
				body := ""
				if method == "PUT" {
					body = "value"
				}
				status, text := do(t, method, serveHTTP(t, dc1.nodes[0].relay.ProxyTo("us", us.Peers))+"/v1/kv/k", body)
				want := fmt.Sprintf("us has %q %q", body, "")
				if tc.status != 200 {
					want = noDatacenter + "\n"
				}
				if status != tc.status || text != want {
					t.Errorf("%d %q, want %d %q", status, text, tc.status, want)
				}
				for i, limit := range tc.asked {
					if asked[i] > limit {
						t.Errorf("the servers were asked %v times, want %v at most", asked, tc.asked)
					}
				}
			})
		}
	}
}

// A server follows another datacenter through a peer with a direct feed, and later returns to a direct feed.
func TestFeedViaPeer(t *testing.T) {
	dc1, us, cut := twoDatacenters(t)
	one, two := dc1.nodes[0].relay, dc1.nodes[1].relay
	cut[0].Store(true)
	if _, err := one.Feed(t.Context(), "us", 0, false); err == nil {
		t.Fatal("fed, though no neighbour is")
	}
	direct := open(t, two, "us")
	defer direct.Close()
	around := open(t, one, "us")
	defer around.Close()
	if around.Server() != dc1.nodes[1].addr || !around.viaPeer || one.isDirect("us") || !two.isDirect("us") {
		t.Fatalf("fed by %s, which is %v", around.Server(), around.viaPeer)
	}
	cut[2].Store(true)
	if third, err := dc1.nodes[2].relay.openFirst(t.Context(), feedSource{servers: []string{dc1.nodes[0].addr}, viaPeer: true}, "us", 0, false); err == nil {
		third.Close()
		t.Error("fed by a neighbour that is fed by another")
	}
	if around.moveToDirect(t.Context(), one, "us") {
		t.Error("went back, though the way is lost")
	}
	cut[0].Store(false)
	eventually(t, "goes back to its own way", func() bool { return around.moveToDirect(t.Context(), one, "us") })
	around.Close()
	back := open(t, one, "us")
	defer back.Close()
	if back.Server() != us.nodes[0].addr || !one.isDirect("us") {
		t.Errorf("fed by %s", back.Server())
	}
	one.Refollow("us")
	if _, err := io.Copy(io.Discard, back); err == nil || !back.moved.Load() {
		t.Errorf("goes on at the same server: %v", err)
	}
}

// Peek returns a server's greeting.
func TestPeek(t *testing.T) {
	c := newCluster(t, 1)
	f := c.agent(nil)
	if _, err := f.Apply(within(t), register("n1")); err != nil {
		t.Fatal(err)
	}
	g, err := f.Peek(t.Context(), "dc1", c.nodes[0].addr)
	if err != nil || g.Index != 1 || g.Leader != c.nodes[0].addr {
		t.Errorf("%+v, %v", g, err)
	}
	c.nodes[0].ready.Store(false)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if g, err := f.Peek(ctx, "dc1", c.nodes[0].addr); err == nil {
		t.Errorf("one that is being loaded says %+v", g)
	}
}
