package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"muster/catalog/httpapi/internal/endpoint"
)

// placement says where each request is served, by the role of the agent that receives it. It omits Local routes, which
// are never forwarded.
const placement = `
request                                         leader    follower  client

GET /v1/status/leader                           here      here      server
GET /v1/status/peers                            here      here      server
GET /v1/status/leader?dc=DC1                    here      here      server
GET /v1/status/leader?dc=dc2                    remote    remote    server

GET /v1/kv/a                                    here      here      server
HEAD /v1/kv/a                                   here      here      server
GET /v1/kv/a?stale                              here      here      server
GET /v1/kv/a?consistent                         here      here      server
PUT /v1/kv/a                                    here      here      here
PUT /v1/kv/a?stale                              here      here      here
DELETE /v1/kv/a                                 here      here      here
GET /v1/kv/a?stale&dc=dc2                       remote    remote    server
PUT /v1/kv/a?dc=dc2                             remote    remote    server
PUT /v1/kv/a?dc=nowhere                         remote    remote    server

PUT /v1/kv/a?acquire=x                          here      here      here
PUT /v1/session/create                          here      here      here
PUT /v1/session/create?dc=dc2                   remote    remote    server
PUT /v1/session/destroy/x                       here      here      here
PUT /v1/session/renew/x                         here      leader    server
PUT /v1/session/renew/x?stale                   here      leader    server
PUT /v1/session/renew/x?dc=dc2                  remote    remote    server
GET /v1/session/info/x                          here      here      server
GET /v1/session/info/x?stale                    here      here      server
GET /v1/session/node/n1                         here      here      server
GET /v1/session/list                            here      here      server

PUT /v1/txn                                     here      here      here
PUT /v1/txn?stale                               here      here      here
PUT /v1/txn?dc=dc2                              remote    remote    server

PUT /v1/event/fire/deploy                       here      here      here
PUT /v1/event/fire/deploy?dc=dc2                remote    remote    server

GET /v1/query                                   here      here      server
GET /v1/query?stale                             here      here      server
POST /v1/query                                  here      here      here
POST /v1/query?dc=dc2                           remote    remote    server
GET /v1/query/x                                 here      here      server
PUT /v1/query/x                                 here      here      here
DELETE /v1/query/x                              here      here      here

GET /v1/catalog/datacenters                     here      here      server
GET /v1/catalog/nodes                           here      here      server
GET /v1/catalog/nodes?stale                     here      here      here
GET /v1/catalog/nodes?stale&index=7             here      here      here
GET /v1/catalog/nodes?stale&dc=dc2              remote    remote    server
GET /v1/catalog/nodes?cached                    here      here      here
GET /v1/kv/a?cached                             here      here      server
GET /v1/catalog/services                        here      here      server
GET /v1/catalog/service/web?stale               here      here      here
GET /v1/catalog/node/n1                         here      here      server
GET /v1/catalog/node-services/n1                here      here      server
GET /v1/catalog/observers/n1                    here      here      server
PUT /v1/catalog/register                        here      here      here
PUT /v1/catalog/deregister                      here      here      here
PUT /v1/catalog/deregister?dc=dc2               remote    remote    server

GET /v1/health/node/n1                          here      here      server
GET /v1/health/checks/web                       here      here      server
GET /v1/health/connect/web                      here      here      server
GET /v1/health/ingress/web                      here      here      server
GET /v1/catalog/connect/web                     here      here      server
GET /v1/catalog/gateway-services/gw             here      here      server
GET /v1/health/service/web?index=7              here      here      server
GET /v1/health/service/web?stale                here      here      here
GET /v1/health/state/any                        here      here      server
GET /v1/prometheus/sd?stale                     here      here      here
GET /v1/prometheus/sd?consistent                here      here      server
GET /v1/health/not-reporting?stale              here      here      here
GET /v1/internal/ui/nodes                       here      here      server
GET /v1/internal/ui/nodes?stale                 here      here      here
GET /v1/internal/ui/nodes?dc=dc2                remote    remote    server

GET /v1/coordinate/nodes                        here      here      server
GET /v1/coordinate/nodes?stale                  here      here      here
GET /v1/coordinate/nodes?dc=dc2                 remote    remote    server
GET /v1/coordinate/node/n1                      here      here      server
GET /v1/coordinate/datacenters                  here      here      server
PUT /v1/coordinate/update                       here      here      here
PUT /v1/coordinate/update?dc=dc2                remote    remote    server

GET /v1/operator/raft/configuration             here      leader    server
GET /v1/operator/raft/configuration?stale       here      here      server
GET /v1/operator/raft/configuration?dc=dc2      remote    remote    server
DELETE /v1/operator/raft/peer?id=x              here      leader    server
PUT /v1/operator/raft/transfer-leader           here      leader    server
POST /v1/operator/raft/transfer-leader          here      leader    server
GET /v1/operator/autopilot/configuration        here      here      server
PUT /v1/operator/autopilot/configuration        here      here      server
GET /v1/operator/autopilot/health               here      leader    server
GET /v1/operator/autopilot/health?stale         here      leader    server
GET /v1/operator/autopilot/state                here      leader    server
GET /v1/operator/keyring                        here      here      server
POST /v1/operator/keyring                       here      here      server
PUT /v1/operator/keyring                        here      here      server
DELETE /v1/operator/keyring                     here      here      server
GET /v1/operator/usage                          here      here      server
GET /v1/holds                                   here      here      server
PUT /v1/holds                                   here      here      server
PUT /v1/holds/lift                              here      here      server
GET /v1/operator/brakes                         here      here      server
GET /v1/history/service/web?at=0s               here      here      server
GET /v1/history                                 here      here      server
PUT /v1/operator/brake/lift                     here      here      server
GET /v1/operator/datacenters                    here      here      server
DELETE /v1/operator/datacenter                  here      here      server
PUT /v1/operator/datacenter/maintenance         here      here      server
GET /v1/operator/dnssec                         here      here      server
PUT /v1/operator/dnssec                         here      here      server
GET /v1/operator/dnssec/keys                    here      here      server
PUT /v1/operator/dnssec/keys                    here      here      server
GET /v1/operator/enrolment/invitations          here      leader    server
POST /v1/operator/enrolment/invitations         here      leader    server
DELETE /v1/operator/enrolment/invitation/x      here      leader    server
GET /v1/operator/enrolment/hosts                here      leader    server
DELETE /v1/operator/enrolment/host/x            here      leader    server
DELETE /v1/operator/enrolment/datacenter/x      here      leader    server
GET /v1/operator/enrolment/ca                   here      leader    server
PUT /v1/operator/enrolment/ca                   here      leader    server
POST /v1/operator/enrolment/ca/replace          here      leader    server
GET /v1/dns/keys                                here      here      server
PUT /v1/dns/key/lego                            here      here      server
DELETE /v1/dns/key/lego                         here      here      server
GET /v1/dns/records                             here      here      server
DELETE /v1/dns/records                          here      here      server

GET /v1/snapshot                                here      leader    server
GET /v1/snapshot?stale                          here      here      server
GET /v1/snapshot?dc=dc2                         remote    remote    server
PUT /v1/snapshot                                here      leader    server
PUT /v1/snapshot?stale                          here      leader    server
`

// roles returns an agent for each column of the table. The other agents answer with their role and the hop they got.
func roles(t *testing.T) map[string]*fixture {
	named := func(name, hop string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get(hopHeader); got != hop {
				t.Errorf("%s got hop %q, want %q", name, got, hop)
			}
			fmt.Fprint(w, name)
		})
	}
	remote := func(string) (http.Handler, bool) { return named("remote", "2"), true }
	out := map[string]*fixture{}
	for role, forwarding := range map[string]Forwarding{
		"leader":   {Datacenters: fakeDatacenters{proxy: remote}, Leader: func(context.Context) (http.Handler, bool) { return nil, true }},
		"follower": {Datacenters: fakeDatacenters{proxy: remote}, Leader: func(context.Context) (http.Handler, bool) { return named("leader", "3"), false }},
		"client":   {ToServer: named("server", "1")},
	} {
		out[role] = newFixture(t, func(_ *Config, d *Deps) { d.Forwarding = forwarding })
	}
	return out
}

func doNothing(*endpoint.Request) (endpoint.Response, error) { return endpoint.Text("here"), nil }

// servedAt returns who serves a request for a route with the given placement.
func (f *fixture) servedAt(p endpoint.Placement, method, target string) string {
	rt := endpoint.NewRoute("/", p, endpoint.Method{Name: strings.Replace(method, "HEAD", "GET", 1), Permission: endpoint.Public, Handler: doNothing})
	w := httptest.NewRecorder()
	f.dispatcher.Serve(w, httptest.NewRequest(method, target, nil), &rt, nil, new(recorder).sent)
	return w.Body.String()
}

func TestPlacement(t *testing.T) {
	servers := roles(t)
	placed := map[*endpoint.Route]map[string]bool{} // the leader's routes and methods that the table covers
	var columns []string
	for line := range strings.Lines(placement) {
		cells := strings.Fields(line)
		switch {
		case len(cells) == 0:
			continue
		case columns == nil:
			columns = cells[1:]
			continue
		}
		method, where := cells[0], cells[2:]
		u, err := url.Parse(cells[1])
		if err != nil {
			t.Fatal(err)
		}
		for i, role := range columns {
			s := servers[role]
			rt, _ := s.router.Match(u.Path)
			if rt == nil {
				t.Fatalf("%s: there is no such route", line)
			}
			if got := s.servedAt(rt.Placement, method, cells[1]); got != where[i] {
				t.Errorf("%s on the %s: %s, want %s", line, role, got, where[i])
			}
			if role == "leader" {
				if placed[rt] == nil {
					placed[rt] = map[string]bool{}
				}
				placed[rt][method] = true
			}
		}
	}
	for _, rt := range servers["leader"].routes {
		if rt.Placement == endpoint.Local {
			continue
		}
		path := strings.NewReplacer("{", "", "}", "").Replace(strings.TrimPrefix(rt.Template, "/"))
		at, _ := servers["leader"].router.Match(path)
		for method := range rt.Methods {
			if !placed[at][method] {
				t.Errorf("%s %s is missing from the table", method, rt.Template)
			}
		}
	}
}

// Routes about the agent itself are never forwarded.
func TestLocalRoutes(t *testing.T) {
	servers := roles(t)
	for _, rt := range servers["client"].routes {
		own := !strings.HasPrefix(rt.Template, "/v1/") || strings.HasPrefix(rt.Template, "/v1/agent/") ||
			strings.HasPrefix(rt.Template, "/v1/acl/") ||
			slices.Contains([]string{"/v1/dns/explain", "/v1/dns/exceptions", "/v1/dns/flush", "/v1/health/live", "/v1/health/ready", "/v1/events/stream", "/v1/event/list", "/v1/query/{id}/execute", "/v1/query/{id}/explain"}, rt.Template)
		if own != (rt.Placement == endpoint.Local) {
			t.Errorf("%s: is of place %d", rt.Template, rt.Placement)
		}
		for role, s := range servers {
			if at := s.servedAt(rt.Placement, "GET", "/?dc=dc2"); own && at != "here" {
				t.Errorf("%s on the %s: %s", rt.Template, role, at)
			}
		}
	}
}
