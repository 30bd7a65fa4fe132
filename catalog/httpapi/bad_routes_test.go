package httpapi

import (
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"muster/catalog/archive"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/contrib/testkit/testwait"
)

// badRequest is a row of badRequests.
type badRequest struct {
	method, path, body string
	status             int
	line               string
}

func (b badRequest) String() string { return fmt.Sprintf("%s %s < %.60s", b.method, b.path, b.body) }

// readBadRequests parses badRequests.
func readBadRequests(t *testing.T) []badRequest {
	t.Helper()
	var out []badRequest
	for text := range strings.Lines(badRequests) {
		if text = strings.TrimSuffix(text, "\n"); text == "" {
			continue
		}
		request, answer, ok := strings.Cut(text, " =>")
		head, body, _ := strings.Cut(request, " < ")
		method, path, ok2 := strings.Cut(head, " ")
		status, line, _ := strings.Cut(strings.TrimSpace(answer), " ")
		b := badRequest{method: method, path: path, body: body, line: line}
		if status == "nothing" {
			b.status = http.StatusOK
		} else if code, err := strconv.Atoi(status); err == nil && code >= 400 && ok && ok2 {
			b.status = code
		} else {
			t.Fatalf("not a row: %s", text)
		}
		out = append(out, b)
	}
	return out
}

// expectNoEffect runs requests that must be rejected. It checks that they commit no command, make no call to the agent
// and leak no goroutine.
func expectNoEffect(t *testing.T, f *fixture, o *fakeOperator, requests func()) {
	t.Helper()
	f.client.CloseIdleConnections()
	before, goroutines := f.consensus.applied(), runtime.NumGoroutine()
	requests()
	f.client.CloseIdleConnections()
	if got := f.consensus.applied(); got != before {
		t.Errorf("%d bad requests reached the log", got-before)
	}
	if calls := o.lastCall(); calls != "" {
		t.Errorf("the backend was called: %q", calls)
	}
	testwait.Until(t, "end of all goroutines", func() bool { return runtime.NumGoroutine() <= goroutines })
}

// Every method of every route must have a row in badRequests.
func TestBadRequestTable(t *testing.T) {
	f, o := newFullFixture(t)
	rows := readBadRequests(t)
	tried := map[string]bool{}
	expectNoEffect(t, f, o, func() {
		for _, b := range rows {
			path, _, _ := strings.Cut(b.path, "?")
			if rt, _ := f.router.Match(path); rt != nil {
				tried[b.method+" "+rt.Template] = true
			}
			r := f.do(b.method, b.path, b.body)
			if r.status != b.status || b.line != "" && strings.ReplaceAll(r.body, "`", "'") != b.line {
				t.Errorf("%v\n got %d %s\nwant %d %s", b, r.status, r.body, b.status, b.line)
			}
			if b.status >= 400 && (strings.ContainsAny(r.body, "\r\n") || r.header.Get("Content-Type") != endpoint.PlainText) {
				t.Errorf("%v: not a line of plain text: %q, %q", b, r.body, r.header.Get("Content-Type"))
			}
		}
	})
	for _, rt := range f.routes {
		for method := range rt.Methods {
			if !tried[method+" "+rt.Template] {
				t.Errorf("badRequests has no row for %s %s", method, rt.Template)
			}
		}
	}
}

// concretePath returns a path that matches the route.
func concretePath(rt endpoint.Route) string {
	segments := strings.Split(rt.Template, "/")
	for i, s := range segments {
		if strings.HasPrefix(s, "{") {
			segments[i] = "x"
		}
	}
	return strings.Join(segments, "/")
}

// Every route rejects unknown methods, malformed queries and oversized bodies.
func TestAllRoutesRejectMalformedRequests(t *testing.T) {
	f, o := newFullFixture(t)
	expectNoEffect(t, f, o, func() {
		for _, rt := range f.routes {
			path := concretePath(rt)
			for _, method := range []string{"GET", "PUT", "POST", "DELETE", "PATCH", "OPTIONS"} {
				if _, known := rt.Methods[method]; !known {
					if r := f.do(method, path, ""); r.status != 405 || r.header.Get("Allow") != rt.Allow() {
						t.Errorf("%s %s: %d, Allow %q", method, path, r.status, r.header.Get("Allow"))
					}
					continue
				}
				if r := f.do(method, path+"?a;b", ""); r.status != 400 || r.body != "the query string is malformed" {
					t.Errorf("%s %s?a;b: %d %s", method, path, r.status, r.body)
				}
				size := int64(2 << 30)
				if rt.StreamsBody {
					size = archive.MaxStateBytes + 1
				}
				if rt.StreamsBody && method == "GET" {
					continue // its body is never read
				}
				status, line := f.raw(fmt.Sprintf("%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n{", method, path, size))
				if status != 413 || strings.ContainsAny(line, "\r\n") {
					t.Errorf("%s %s with %d bytes announced: %d %s", method, path, size, status, line)
				}
			}
		}
	})
}

// Except for extra leading slashes, no other spelling of a path reaches its route.
func TestPathTricks(t *testing.T) {
	f, o := newFullFixture(t)
	expectNoEffect(t, f, o, func() {
		for _, rt := range f.routes {
			path, ok := strings.CutPrefix(concretePath(rt), "/v1/")
			if !ok {
				continue
			}
			for method := range rt.Methods {
				for _, trick := range []string{
					"/v1//" + path, "/%2e%2e/v1/" + path, "/v1/%2e%2e/v1/" + path, "/v1/./" + path,
					"/v1%2f" + path, "/v1%00/" + path, "/v1/" + path + "/../../x%00",
				} {
					if strings.HasSuffix(trick, "%00") && slices.Contains([]string{"/v1/kv/{key}", "/v1/acl/{path}", "/v1/agent/token/{kind}"}, rt.Template) {
						continue // these routes accept any bytes: a key may contain them, and ACL routes only return 401
					}
					if r := f.do(method, trick, ""); r.status != 404 && r.status != 400 && r.status != 405 || strings.ContainsAny(r.body, "\r\n") {
						t.Errorf("%s %s: %d %s", method, trick, r.status, r.body)
					}
				}
			}
		}
	})
}

// Every route that decodes JSON rejects deep nesting.
func TestDeepJSON(t *testing.T) {
	f, o := newFullFixture(t)
	const into = "body:1:" // prefix of the errors of routes that decode JSON
	var decoding []badRequest
	for _, b := range readBadRequests(t) {
		same := func(d badRequest) bool { return d.method == b.method && d.path == b.path }
		if strings.HasPrefix(b.line, into) && !slices.ContainsFunc(decoding, same) {
			decoding = append(decoding, b)
		}
	}
	if len(decoding) < 12 {
		t.Fatalf("only %d routes decode JSON", len(decoding))
	}
	expectNoEffect(t, f, o, func() {
		for _, b := range decoding {
			for _, unit := range []string{`{"Node":`, `[`, `{"a":[`} {
				if r := f.do(b.method, b.path, strings.Repeat(unit, endpoint.MaxJSONBytes/len(unit))); r.status != 400 || len(r.body) > 1000 || strings.ContainsAny(r.body, "\r\n") {
					t.Errorf("%v, %s repeated: %d %.300s", b, unit, r.status, r.body)
				}
			}
		}
	})
}

// badRequests lists invalid requests for each method of each route, one per line: METHOD PATH [< BODY] => STATUS TEXT.
//
// The status "nothing" marks a request without any input that could be invalid; it gets 200. An apostrophe in TEXT
// stands for a backquote. The tests above cover what all routes reject alike.
const badRequests = `
GET /?a;b => 400 the query string is malformed
GET /metrics => nothing
GET /ui/x => 404 the UI is off; start the agent with -ui
GET /debug/pprof/none => 404 no profile "none"
POST /debug/pprof/heap?seconds=x => 400 seconds: "x" is not a number in 0..18446744073709551615
GET /v1/health/live => nothing
GET /v1/health/ready => nothing
GET /v1/events/stream?index=x => 400 index: "x" is not an index
GET /v1/events/stream?index=1&lineage=x => 400 lineage: "x" is not a history ID
GET /v1/prometheus/sd?passing=maybe => 400 passing: "maybe" is neither true nor false
GET /v1/prometheus/sd?filter=Nope==1 => 400 filter: Failed to create boolean expression evaluator: error finding value in datum: /Nope at part 0: couldn't find key: struct field with name "Nope"
GET /v1/internal/ui/nodes?index=x => 400 index: "x" is not a number in 0..18446744073709551615
GET /v1/internal/ui/nodes?filter=Nope==1 => 400 filter: Failed to create boolean expression evaluator: error finding value in datum: /Nope at part 0: couldn't find key: struct field with name "Nope"
GET /v1/status/leader?dc=dc2 => 500 No path to datacenter
GET /v1/status/peers?dc=dc2 => 500 No path to datacenter

GET /v1/kv/ => 400 key is missing from the path
GET /v1/kv/a?index=x => 400 index: "x" is not a number in 0..18446744073709551615
GET /v1/kv/a?stale&consistent => 400 stale and consistent cannot be combined
PUT /v1/kv/ => 400 key is missing from the path
PUT /v1/kv/a?cas=x < v => 400 cas: "x" is not a number in 0..18446744073709551615
PUT /v1/kv/a?flags=-1 < v => 400 flags: "-1" is not a number in 0..18446744073709551615
DELETE /v1/kv/ => 400 key is missing from the path
DELETE /v1/kv/a?recurse&cas=1 => 400 recurse and cas cannot be combined
PUT /v1/txn < {} => 400 body:1:1: wants a list, has an object
PUT /v1/txn < [{"KV": {"Verb": "steal", "Key": "a"}}] => 400 operation 0: is of no kind, of several, or its verb "steal" is unknown
PUT /v1/txn < [{}] => 400 operation 0: wants one of KV, Node, Service, Check, has 0

PUT /v1/session/create < [] => 400 body:1:1: wants an object, has a list
PUT /v1/session/create < {"TTL": 10} => 400 body:1:9: TTL: wants a string, has a number
PUT /v1/session/destroy/a%00b => 400 id: contains a control character
PUT /v1/session/renew/ => 400 id is missing from the path
GET /v1/session/info/ => 400 id is missing from the path
GET /v1/session/node/a%0a => 400 node: contains a control character
GET /v1/session/list?wait=soon => 400 wait: invalid duration "soon", write it as "10s"

PUT /v1/event/fire/ < x => 400 name is missing from the path
PUT /v1/event/fire/a?node=( < x => 400 node: error parsing regexp: missing closing ): '('
GET /v1/event/list?tag=( => 400 tag: error parsing regexp: missing closing ): '('
GET /v1/query?index=x => 400 index: "x" is not a number in 0..18446744073709551615
POST /v1/query < {"Service": 7} => 400 body:1:13: Service: wants an object, has a number
POST /v1/query < nonsense => 400 body:1:1: invalid literal: nonsense
GET /v1/query/nowhere => 404 Query not found
PUT /v1/query/x < {} => 400 ID: "x" is not a UUID
DELETE /v1/query/a%00b => 400 id: contains a control character
GET /v1/query/nowhere/execute => 404 Query not found
GET /v1/query/q/execute?limit=x => 400 limit: "x" is not a number in 0..18446744073709551615
GET /v1/query/nowhere/explain => 404 Query not found

PUT /v1/catalog/register < {"Node": 7} => 400 body:1:10: Node: wants a string, has a number
PUT /v1/catalog/register < {"Node": "n"} => 400 Address: is missing
PUT /v1/catalog/deregister < {"Node": ["n"]} => 400 body:1:10: Node: wants a string, has a list
PUT /v1/catalog/deregister < {} => 400 Node: is missing
GET /v1/catalog/datacenters => nothing
GET /v1/catalog/nodes?filter=Nope==1 => 400 filter: Failed to create boolean expression evaluator: error finding value in datum: /Nope at part 0: couldn't find key: struct field with name "Nope"
GET /v1/catalog/services?filter=Nope==1 => 400 filter: Failed to create boolean expression evaluator: error finding value in datum: /Nope at part 0: couldn't find key: struct field with name "Nope"
GET /v1/catalog/service/ => 400 service is missing from the path
GET /v1/catalog/service/web?index=-1 => 400 index: "-1" is not a number in 0..18446744073709551615
GET /v1/catalog/node/ => 400 node is missing from the path
GET /v1/catalog/node-services/ => 400 node is missing from the path
GET /v1/catalog/observers/ => 400 node is missing from the path
GET /v1/catalog/observers/a%00b => 400 node: contains a control character
GET /v1/health/node/ => 400 node is missing from the path
GET /v1/health/checks/ => 400 service is missing from the path
GET /v1/health/service/ => 400 service is missing from the path
GET /v1/health/service/web?passing=maybe => 400 passing: "maybe" is neither true nor false
GET /v1/health/state/sick => 400 state "sick" is not one of any, passing, warning, critical
GET /v1/health/connect/ => 400 service is missing from the path
GET /v1/health/ingress/ => 400 service is missing from the path
GET /v1/catalog/connect/web?filter=Nope==1 => 400 filter: Failed to create boolean expression evaluator: error finding value in datum: /Nope at part 0: couldn't find key: struct field with name "Nope"
GET /v1/catalog/gateway-services/ => 400 gateway is missing from the path
GET /v1/coordinate/datacenters => nothing
GET /v1/coordinate/nodes?index=x => 400 index: "x" is not a number in 0..18446744073709551615
GET /v1/coordinate/node/ => 400 node is missing from the path
PUT /v1/coordinate/update < {"Node": "n1", "Coord": {"Vec": [1]}} => 400 coordinate: Vec has 1 numbers, not 8
PUT /v1/coordinate/update < {"Node": 7} => 400 body:1:10: Node: wants a string, has a number

GET /v1/agent/self => nothing
GET /v1/agent/version => nothing
GET /v1/agent/connect/ca/roots => nothing
GET /v1/agent/members?segment=x => 400 segment: "x" does not exist; there are no segments
GET /v1/agent/members?wan=x => 400 wan: "x" is neither true nor false
GET /v1/agent/members?filter=Nope==1 => 400 filter: Failed to create boolean expression evaluator: error finding value in datum: /Nope at part 0: couldn't find key: struct field with name "Nope"
GET /v1/agent/host => nothing
GET /v1/agent/sources => nothing
GET /v1/agent/metrics?format=xml => 400 format: "xml" is neither prometheus nor json
GET /v1/agent/metrics/stream?a;b => 400 the query string is malformed
GET /v1/agent/monitor?loglevel=loud => 400 loglevel: "loud" is not one of trace, debug, info, warn, error
GET /v1/agent/monitor?logjson=x => 400 logjson: "x" is neither true nor false
GET /v1/agent/services?filter=Nope==1 => 400 filter: Failed to create boolean expression evaluator: error finding value in datum: /Nope at part 0: couldn't find key: struct field with name "Nope"
GET /v1/agent/service/ => 400 id is missing from the path
GET /v1/agent/service/nowhere => 404 unknown service ID: nowhere
GET /v1/agent/service/nowhere?wait=soon => 400 wait: invalid duration "soon", write it as "10s"
PUT /v1/agent/service/register < {"Name": 7} => 400 body:1:10: name: wants a string, has a number
PUT /v1/agent/service/register < {"Name": "web", "Namespace": "a"} => 400 body:1:17: Namespace: belongs to Consul's enterprise features, which muster does not have
PUT /v1/agent/service/register?replace-existing-checks=x < {"Name": "web"} => 400 replace-existing-checks: "x" is neither true nor false
PUT /v1/agent/service/deregister/ => 400 id is missing from the path
PUT /v1/agent/service/maintenance/web => 400 enable: set enable=true or enable=false
PUT /v1/agent/service/maintenance/web?enable=x => 400 enable: "x" is neither true nor false
PUT /v1/agent/service/maintenance/?enable=true => 400 id is missing from the path
PUT /v1/agent/service/force-primary/ => 400 id is missing from the path
PUT /v1/agent/service/force-primary/nothing => 404 the catalog has no instance "nothing" on node "n1". Ask the agent on the instance's host; a service's name is not its id
PUT /v1/agent/service/maintenance/web?enable=true&expires=soon => 400 expires: invalid duration "soon", write it as 10m
GET /v1/agent/health/service/id/ => 400 id is missing from the path
GET /v1/agent/health/service/name/ => 400 name is missing from the path
GET /v1/agent/services?wait=soon => 400 wait: invalid duration "soon", write it as "10s"
GET /v1/agent/checks?wait=soon => 400 wait: invalid duration "soon", write it as "10s"
GET /v1/agent/checks?filter=Nope==1 => 400 filter: Failed to create boolean expression evaluator: error finding value in datum: /Nope at part 0: couldn't find key: struct field with name "Nope"
GET /v1/agent/checks/standing?a;b => 400 the query string is malformed
GET /v1/agent/check/nowhere/history => 404 this agent has no check with id "nowhere"
PUT /v1/agent/check/register < {"Name": "c", "TTL": "soon"} => 400 body:1:22: ttl: invalid duration "soon", write it as "10s" or "1h30m"
PUT /v1/agent/check/register < {"Name": "c", "Namespace": "a", "TTL": "1s"} => 400 body:1:15: Namespace: belongs to Consul's enterprise features, which muster does not have
PUT /v1/agent/check/deregister/ => 400 id is missing from the path
PUT /v1/agent/check/pass/ => 400 id is missing from the path
PUT /v1/agent/check/warn/ => 400 id is missing from the path
PUT /v1/agent/check/fail/ => 400 id is missing from the path
PUT /v1/agent/check/update/ => 400 id is missing from the path
PUT /v1/agent/check/update/c < {"Status": "sick"} => 400 Status: "sick" is not one of passing, warning, critical
PUT /v1/agent/check/update/c < {"Status": 7} => 400 body:1:12: Status: wants a string, has a number
PUT /v1/agent/maintenance => 400 enable: set enable=true or enable=false
PUT /v1/agent/maintenance?enable=x => 400 enable: "x" is neither true nor false
PUT /v1/agent/drain?a;b => 400 the query string is malformed
PUT /v1/agent/reload?a;b => 400 the query string is malformed
PUT /v1/agent/leave?a;b => 400 the query string is malformed
PUT /v1/agent/join/ => 400 address is missing from the path
PUT /v1/agent/join/x?wan=y => 400 wan: "y" is neither true nor false
PUT /v1/agent/force-leave/ => 400 node is missing from the path
PUT /v1/agent/force-leave/n?prune=x => 400 prune: "x" is neither true nor false
PUT /v1/agent/token/default < {} => 401 ACL support disabled
GET /v1/acl/tokens => 401 ACL support disabled
PUT /v1/acl/token < {} => 401 ACL support disabled
POST /v1/acl/login < {} => 401 ACL support disabled
DELETE /v1/acl/token/x => 401 ACL support disabled

GET /v1/operator/raft/configuration?dc=dc2 => 500 No path to datacenter
DELETE /v1/operator/raft/peer => 400 say which server: id=ID or address=IP:PORT
DELETE /v1/operator/raft/peer?id=x&address=y => 400 id and address cannot be combined
PUT /v1/operator/raft/transfer-leader?a;b => 400 the query string is malformed
POST /v1/operator/raft/transfer-leader?a;b => 400 the query string is malformed
GET /v1/operator/autopilot/configuration?index=x => 400 index: "x" is not a number in 0..18446744073709551615
PUT /v1/operator/autopilot/configuration < {"MaxTrailingLogs": "many"} => 400 body:1:21: MaxTrailingLogs: wants a number, has a string
PUT /v1/operator/autopilot/configuration?cas=x < {} => 400 cas: "x" is not a number in 0..18446744073709551615
GET /v1/operator/autopilot/health?dc=dc2 => 500 No path to datacenter
GET /v1/operator/autopilot/state?dc=dc2 => 500 No path to datacenter
GET /v1/operator/keyring?relay-factor=6 => 400 relay-factor: 6 is outside 0..5
GET /v1/operator/keyring?local-only=x => 400 local-only: "x" is neither true nor false
POST /v1/operator/keyring < {"Key": 7} => 400 body:1:9: Key: wants a string, has a number
PUT /v1/operator/keyring < {} => 400 Key: is not 16, 24 or 32 bytes in base64, such as 'muster keygen' prints
DELETE /v1/operator/keyring < nonsense => 400 body:1:1: invalid literal: nonsense
GET /v1/holds?index=x => 400 index: "x" is not a number in 0..18446744073709551615
PUT /v1/holds < {} => 400 the selection is empty: name a node, service, tag, node meta, region or zone
PUT /v1/holds < {"Selection":{"Zone":"a","Servce":"web"}} => 400 body:1:26: Selection.Servce: is not a known key
PUT /v1/holds < {"Selection":{"Zone":"a"},"Expires":60} => 400 Expires: 60ns is outside 1s..8760h0m0s
PUT /v1/holds < {"Selection":{"Zone":"a"},"Until":"noon"} => 400 Until: "noon" is not a time such as 2030-01-31T12:00:00Z
PUT /v1/holds < {"Selection":{"Zone":"a"},"Until":"1999-01-01T00:00:00Z"} => 400 Until: 1999-01-01T00:00:00Z is not within the next 8760h0m0s
PUT /v1/holds/lift < {"NodeMeta":{"":"a"}} => 400 NodeMeta: a key is empty
GET /v1/operator/brakes?index=x => 400 index: "x" is not a number in 0..18446744073709551615
PUT /v1/operator/brake/lift => 400 service: say which service, such as service=web
GET /v1/operator/datacenters?index=x => 400 index: "x" is not a number in 0..18446744073709551615
DELETE /v1/operator/datacenter => 400 name: say which datacenter, such as name=dc2
PUT /v1/operator/datacenter/maintenance?name=dc1 => 400 enable: set enable=true or enable=false
PUT /v1/operator/datacenter/maintenance?name=dc1&enable=x => 400 enable: "x" is neither true nor false
GET /v1/operator/enrolment/invitations?a;b => 400 the query string is malformed
POST /v1/operator/enrolment/invitations < {"TTL": "soon"} => 400
DELETE /v1/operator/enrolment/invitation/ => 400
GET /v1/operator/enrolment/hosts?a;b => 400 the query string is malformed
DELETE /v1/operator/enrolment/host/ => 400
DELETE /v1/operator/enrolment/datacenter/ => 400
GET /v1/operator/enrolment/ca?a;b => 400 the query string is malformed
PUT /v1/operator/enrolment/ca < {"Key": 1} => 400
POST /v1/operator/enrolment/ca/replace?a;b => 400 the query string is malformed
GET /v1/operator/dnssec?index=x => 400 index: "x" is not a number in 0..18446744073709551615
PUT /v1/operator/dnssec < {"Action": "x"} => 400 Action: "x" is not one of enable, roll, confirm and disable
GET /v1/operator/dnssec/keys => 404 the DNS zones are not signed
PUT /v1/operator/dnssec/keys < {} => 400 0 keys are active, and not one
GET /v1/operator/usage?global=x => 400 global: "x" is neither true nor false
GET /v1/history?since=03:12 => 400 since: "03:12" is no time; write it as 12h or 2026-01-02T03:12:30Z, and + as %2B
GET /v1/history?since=1h&until=2h => 400 until: is before since
GET /v1/history?limit=0 => 400 limit: "0" is not a number in 1..100000
GET /v1/history?key=a&node=b => 400 key: cannot be combined with service or node
GET /v1/history/service/web => 400 at: is missing; write it as 10m or 2026-01-02T03:12:30Z
GET /v1/dns/explain => 400 name: say which name, such as name=web.service.consul
GET /v1/dns/exceptions?dc=dc2 => 400 dc: ask an agent of that datacenter
GET /v1/health/not-reporting?index=x => 400 index: "x" is not a number in 0..18446744073709551615
PUT /v1/dns/flush?name= => 400 name: is empty; leave it out to flush all names
GET /v1/dns/keys?index=x => 400 index: "x" is not a number in 0..18446744073709551615
PUT /v1/dns/key/x?update=maybe < {} => 400 update: "maybe" is neither true nor false
PUT /v1/dns/key/x < {"Names": ["*"], "Lifetime": "soon"} => 400 Lifetime: "soon" is not a duration such as 24h
PUT /v1/dns/key/x < {} => 400 Names: the key may write no names and transfer no zone, so it is of no use
DELETE /v1/dns/key/ => 400
GET /v1/dns/records?name=a..b => 400 name: "a..b": a label has 1 to 63 octets
DELETE /v1/dns/records => 400 name: say which records, such as name=host.dhcp or key=dhcp
GET /v1/snapshot?dc=dc2 => 500 No path to datacenter
PUT /v1/snapshot < no archive => 400 snapshot refused, nothing was changed: read snapshot: this is not a snapshot, or it is damaged: gzip: invalid header
`
