package rpc

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// knows takes a server's address for its ID.
func (c *cluster) knows(id string) bool { return slices.Contains(c.Peers(), id) }

// strangerScene is a client that takes the leader of another cluster for a dead server of its own, which it tries first.
type strangerScene struct {
	own, other *cluster
	f          *Forwarder
}

func withStranger(t *testing.T, name string, test func(*testing.T, strangerScene)) {
	t.Run(name, func(t *testing.T) {
		inVirtualTime(t, 1, func(t *testing.T, own *cluster) {
			other := newClusterOn(t, own.net, 1)
			stranger := other.nodes[0].addr
			own.serveAll(func(_ *node, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "own") })
			other.serveAll(func(_ *node, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "stranger") })

			servers := []string{stranger, own.nodes[0].addr}
			f := own.agent(nil, fixedLeader(stranger), func(cfg *ForwarderConfig) {
				cfg.Servers = func() []string { return slices.Clone(servers) }
				cfg.ServerAt = func(_, addr string) string { return strings.Replace(addr, stranger, "dead", 1) }
			})
			f.balancer.fail(own.nodes[0].addr)

			test(t, strangerScene{own, other, f})
		})
	})
}

func TestAStrangerAtAServersAddressServesNothing(t *testing.T) {
	for name, value := range map[string]string{"a short write": "v", "a long write": strings.Repeat("v", 64<<10)} {
		withStranger(t, name, func(t *testing.T, s strangerScene) {
			c := set("k")
			c.Value = []byte(value)

			_, effect, _ := s.f.forward(t.Context(), s.other.nodes[0].addr, false, &write{command: c, origin: s.f.origin})
			if effect != effectNone {
				t.Errorf("the effect at the stranger is %q, want that nothing was written", effect)
			}
			if _, err := s.f.Apply(t.Context(), c); err != nil || len(s.own.written()) != 1 || len(s.other.written()) != 0 {
				t.Errorf("the own log has %d writes, and the stranger's %d: %v", len(s.own.written()), len(s.other.written()), err)
			}
		})
	}

	for _, request := range []string{"GET /v1/kv/k", "GET /v1/kv/?keys", "DELETE /v1/acl/token/t"} {
		withStranger(t, request, func(t *testing.T, s strangerScene) {
			method, target, _ := strings.Cut(request, " ")
			w := httptest.NewRecorder()
			s.f.ProxyForClient().ServeHTTP(w, httptest.NewRequest(method, target, nil))

			if w.Body.String() != "own" {
				t.Errorf("the answer is %d %q", w.Code, w.Body)
			}
		})
	}

	withStranger(t, "a request whose body cannot be sent again", func(t *testing.T, s strangerScene) {
		for _, want := range []int{http.StatusInternalServerError, http.StatusOK} {
			w := httptest.NewRecorder()
			s.f.Proxy().ServeHTTP(w, httptest.NewRequest("PUT", "/v1/acl/token", strings.NewReader("{}")))

			if w.Code != want || w.Body.String() == "stranger" {
				t.Errorf("the answer is %d %q, want the status %d", w.Code, w.Body, want)
			}
		}
	})

	withStranger(t, "a request for another datacenter", func(t *testing.T, s strangerScene) {
		if w := get(s.f.ProxyDirectlyTo("dc2", s.f.cfg.Servers), "/v1/kv/k?dc=dc2"); w.Body.String() != "own" {
			t.Errorf("the answer is %d %q", w.Code, w.Body)
		}
	})

	withStranger(t, "a feed", func(t *testing.T, s strangerScene) {
		fd := open(t, s.f, "")
		defer fd.Close()

		if fd.Server() != s.own.nodes[0].addr || s.f.FeedRejected() {
			t.Errorf("the feed comes from %s, and the client counts as rejected: %t", fd.Server(), s.f.FeedRejected())
		}
	})

	withStranger(t, "the leader's request for leases", func(t *testing.T, s strangerScene) {
		if _, err := s.f.Leases(t.Context(), s.other.nodes[0].addr, 0); err == nil {
			t.Error("the stranger answers for the dead server")
		}
	})
}

func TestWhichAddresseesAServerAccepts(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		n, peer := c.nodes[0], c.nodes[1]
		for _, test := range []struct {
			name, header string
			want         int
		}{
			{"itself", n.addr + "@" + n.addr, http.StatusOK},
			{"a peer that has had its address", peer.addr + "@" + n.addr, http.StatusOK},
			{"anybody", "", http.StatusOK},
			{"the server of 0.10.0 that has forwarded the request", "forwarder@192.0.2.9:8300", http.StatusOK},
			{"an unknown server", "dead@" + n.addr, http.StatusMisdirectedRequest},
		} {
			r := httptest.NewRequest("GET", "http://"+n.addr+"/v1/kv/k", nil)
			r.Header.Set(addresseeHeader, test.header)
			w := httptest.NewRecorder()
			n.server.ServeHTTP(w, r)

			if w.Code != test.want {
				t.Errorf("a request for %s gets the status %d, want %d", test.name, w.Code, test.want)
			}
		}
	})
}
