package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// eventNames returns the names of the events in a response.
func eventNames(t *testing.T, body string) string {
	t.Helper()
	var events []api.Event
	if err := json.Unmarshal([]byte(body), &events); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range events {
		names = append(names, e.Name)
	}
	return strings.Join(names, " ")
}

func TestEvents(t *testing.T) {
	f := newFixture(t, nil)
	if got := f.get("/v1/event/list"); got != "[]" {
		t.Errorf("no events are %s", got)
	}
	twoWebs(f)
	fire := func(path, payload string) api.Event {
		t.Helper()
		var e api.Event
		r := f.do("PUT", "/v1/event/fire/"+path, payload)
		if err := json.Unmarshal([]byte(r.body), &e); err != nil || r.status != 200 {
			t.Fatalf("%s: %d %s", path, r.status, r.body)
		}
		return e
	}
	first := fire("deploy", "now\x00")
	if r := f.do("GET", "/v1/event/list", ""); r.index() == "1" || !strings.HasPrefix(r.body, `[{"ID":"`+first.ID+`","Name":"deploy","Payload":"bm93AA==","NodeFilter":"",`) {
		t.Errorf("%s %s", r.index(), r.body)
	}
	if first.Payload == nil || first.Version != 1 || first.LTime != 0 {
		t.Errorf("fired %+v", first)
	}
	if e := fire("here?node=%5En1%24&service=web&tag=.", ""); e.Payload != nil || e.NodeFilter != "^n1$" || e.ServiceFilter != "web" || e.TagFilter != "." {
		t.Errorf("fired %+v", e)
	}
	fire("there?node=n2", "")
	fire("_rexec", "") // internal, so it is not listed
	fire("absent?service=nothing", "")
	fire("deploy", "again")
	for query, want := range map[string]string{
		"":                         "deploy here deploy", // events for other agents are omitted
		"?name=deploy":             "deploy deploy",
		"?name=none":               "",
		"?node=n1":                 "here",
		"?service=^we&tag=%5B.%5D": "here",
		"?service=nothing":         "",
		"?dc=dc9&name=here":        "here", // ?dc is ignored
	} {
		if got := eventNames(t, f.get("/v1/event/list"+query)); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

func TestDroppedEventsWakeNoOtherName(t *testing.T) {
	f := newFixture(t, nil)
	f.do("PUT", "/v1/event/fire/quiet", "")
	index := f.do("GET", "/v1/event/list?name=quiet", "").index()

	for range catalog.MaxEvents + 2 {
		f.do("PUT", "/v1/event/fire/busy", "")
	}

	r := f.do("GET", "/v1/event/list?name=quiet&wait=1ms&index="+index, "")
	if r.index() != index || r.body != "[]" {
		t.Errorf("got %s at index %s, want no events at %s", r.body, r.index(), index)
	}
}

// A blocking read for one event name ignores events with other names.
func TestEventsWake(t *testing.T) {
	f := newFixture(t, nil)
	fire := func(name string) {
		t.Helper()
		if r := f.do("PUT", "/v1/event/fire/"+name, ""); r.status != 200 {
			t.Fatalf("%s: %d %s", name, r.status, r.body)
		}
	}
	fire("a")
	index := f.do("GET", "/v1/event/list?name=a", "").index()
	woken := make(chan response, 1)
	go func() {
		r, _ := f.try(t.Context(), "GET", "/v1/event/list?name=a&wait=5m&index="+index, "") // an error shows as an empty body
		woken <- r
	}()
	for range catalog.MaxEvents { // this pushes the first event out of the list
		fire("b")
	}
	select {
	case r := <-woken:
		t.Fatalf("woken by events of another name: %s", r.body)
	default:
	}
	fire("a")
	if r := <-woken; eventNames(t, r.body) != "a" || r.index() == index {
		t.Errorf("woken with %s, index %s after %s", r.body, r.index(), index)
	}
}

func TestBadEventRequests(t *testing.T) {
	f := newFixture(t, nil)
	for _, c := range []struct {
		method, path, body string
		status             int
		line               string
	}{
		{"GET", "/v1/event/fire/a", "", 405, `method "GET" is not allowed here, only PUT`},
		{"POST", "/v1/event/list", "", 405, `method "POST" is not allowed here, only GET, HEAD`},
		{"PUT", "/v1/event", "", 404, ""},
		{"PUT", "/v1/event/fire", "", 400, "name is missing from the path"},
		{"PUT", "/v1/event/fire/", "", 400, "name is missing from the path"},
		{"PUT", "/v1/event/fire/a%00b", "", 400, "name: contains a control character"},
		{"PUT", "/v1/event/fire/_other", "", 400, `name: "_other" begins with an underscore, which is for events that agents fire themselves`},
		{"PUT", "/v1/event/fire/" + strings.Repeat("n", 129), "", 400, "name: has 129 bytes, the limit is 128"},
		{"PUT", "/v1/event/fire/a", strings.Repeat("p", catalog.MaxEventPayload+1), 413, "too large: the payload has 4097 bytes, the limit is 4096"},
		{"PUT", "/v1/event/fire/a?tag=x", "", 400, "tag: a filter of tags needs one of services"},
		{"PUT", "/v1/event/fire/a?node=%28", "", 400, "node: error parsing regexp: missing closing ): `(`"},
		{"PUT", "/v1/event/fire/a?service=" + strings.Repeat("x", 513), "", 400, "a filter has more than 512 bytes"},
		{"PUT", "/v1/event/fire/a?service=(abcdef)%7B900%7D", "", 400, "service: the regular expression repeats too much"},
		{"PUT", "/v1/event/fire/a?dc=dc2", "", 500, "No path to datacenter"},
		{"GET", "/v1/event/list?node=%28", "", 400, "node: error parsing regexp: missing closing ): `(`"},
		{"GET", "/v1/event/list?index=x", "", 400, `index: "x" is not a number in 0..18446744073709551615`},
	} {
		r := f.do(c.method, c.path, c.body)
		if r.status != c.status || c.line != "" && r.body != c.line {
			t.Errorf("%s %.60s: %d %s, want %d %s", c.method, c.path, r.status, r.body, c.status, c.line)
		}
	}
	if got := f.consensus.applied(); got != 0 {
		t.Errorf("%d bad requests reached the log", got)
	}
}

// eventReader reads a stream as a browser does.
type eventReader struct {
	t     *testing.T
	lines *bufio.Scanner
	id    string // of the last message
}

// follow opens the stream. An empty lastID starts a new one.
func follow(t *testing.T, f *fixture, lastID string, secret ...string) *eventReader {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	req, err := http.NewRequestWithContext(ctx, "GET", "http://"+f.Addrs()[0].String()+"/v1/events/stream", nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range secret {
		req.Header.Set("X-Consul-Token", s)
	}
	if lastID != "" {
		req.Header.Set("Last-Event-ID", lastID)
	}
	res, err := f.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cancel(); _ = res.Body.Close() })
	if kind := res.Header.Get("Content-Type"); res.StatusCode != 200 || kind != "text/event-stream" {
		t.Fatalf("status %d, type %q", res.StatusCode, kind)
	}
	return &eventReader{t: t, lines: bufio.NewScanner(res.Body)}
}

// next returns the next message that has data.
func (r *eventReader) next() (event, data string) {
	r.t.Helper()
	for r.lines.Scan() {
		field, value, _ := strings.Cut(r.lines.Text(), ": ")
		switch {
		case field == "id":
			r.id = value
		case field == "event":
			event = value
		case field == "data":
			data = value
		case field == "" && data != "":
			return event, data
		}
	}
	r.t.Fatalf("the stream ended: %v", r.lines.Err())
	return "", ""
}

// change returns a summary of the next message, which must be a "change".
func (r *eventReader) change() string {
	r.t.Helper()
	event, data := r.next()
	var c api.CatalogChange
	if err := json.Unmarshal([]byte(data), &c); err != nil || event != "change" {
		r.t.Fatalf("%s %s: %v", event, data, err)
	}
	var out []string
	for _, n := range c.Nodes {
		out = append(out, "node "+n.Node)
	}
	for _, s := range c.Services {
		out = append(out, "service "+s.Node+"/"+s.ID)
	}
	for _, k := range c.Checks {
		out = append(out, "check "+k.Node+"/"+k.CheckID+" "+k.Status)
	}
	for _, g := range c.Gone {
		out = append(out, strings.TrimRight("gone "+g.Node+"/"+g.ServiceID+"/"+g.CheckID, "/"))
	}
	return strings.Join(out, ", ")
}

func TestEventStream(t *testing.T) {
	f := newFixture(t, nil)
	twoWebs(f)
	live := follow(t, f, "")
	if event, data := live.next(); event != "begin" || data != `{"Index":3}` || live.id != "3" {
		t.Fatalf("begins with %s %s, id %q", event, data, live.id)
	}
	const register, deregister = "/v1/catalog/register", "/v1/catalog/deregister"
	for _, step := range []struct{ path, body, want string }{
		{register, `{"Node": "n2", "SkipNodeUpdate": true, "Check": {"CheckID": "c2", "ServiceID": "web-2", "Status": "passing"}}`, "check n2/c2 passing"},
		{register, `{"Node": "n3", "Address": "10.0.0.3", "Service": {"Service": "db"}}`, "node n3, service n3/db"},
		{"/v1/kv/a", "x", ""},
		{register, `{"Node": "n3", "Address": "10.0.0.3", "Service": {"Service": "db"}, "Check": {"Name": "up"}}`, "check n3/up critical"},
		{deregister, `{"Node": "n2", "ServiceID": "web-2"}`, "gone n2/web-2"},
		{deregister, `{"Node": "n3"}`, "gone n3"},
		{register, `{"Node": "n9", "Address": "10.0.0.9", "ID": "40e4a748-2192-161a-0510-9bf59fe950b5"}`, "node n9, gone n1"},
	} {
		f.put(step.path, step.body)
		if step.want == "" {
			continue
		}
		if got := live.change(); got != step.want {
			t.Errorf("%s: streamed %q, want %q", step.body, got, step.want)
		}
	}
	// A client that resumes gets each changed row once, with its current value.
	if got, want := follow(t, f, "3").change(), "node n9, gone n2/web-2, gone n3, gone n3/db, gone n3/up, gone n1"; !sameItems(got, want) {
		t.Errorf("streamed %q, want %q", got, want)
	}
}

// sameItems compares two summaries. It ignores their order, and checks that were deleted with their owner.
func sameItems(got, want string) bool {
	wanted := map[string]bool{}
	for _, w := range strings.Split(want, ", ") {
		wanted[w] = true
	}
	for _, g := range strings.Split(got, ", ") {
		if !wanted[g] && g != "gone n2//c2" && g != "gone n3//up" {
			return false
		}
		delete(wanted, g)
	}
	delete(wanted, "gone n3/up")
	return len(wanted) == 0
}

// A client that cannot resume gets a "reset".
func TestEventStreamResets(t *testing.T) {
	f := newFixture(t, nil)
	twoWebs(f)
	live := follow(t, f, "2")
	if got := live.change(); got != "service n2/db" {
		t.Errorf("streamed %q", got)
	}
	if event, data := follow(t, f, "4").next(); event != "reset" || data != `{"Index":3}` {
		t.Errorf("future index: %s %s", event, data)
	}
	var saved strings.Builder
	if err := f.state.Snapshot().Persist(&saved); err != nil {
		t.Fatal(err)
	}
	if err := f.state.RestoreAt(strings.NewReader(saved.String()), 50); err != nil {
		t.Fatal(err)
	}
	for name, r := range map[string]*eventReader{"open": live, "resumed": follow(t, f, "2")} {
		if event, data := r.next(); event != "reset" || !strings.HasPrefix(data, `{"Index":50,"Lineage":"`) || r.id != "50" {
			t.Errorf("%s: %s %s, id %q", name, event, data, r.id)
		}
	}
	if _, err := f.state.Apply(51, &command.Deregister{Node: "n1"}); err != nil {
		t.Fatal(err)
	}
	if got := live.change(); got != "gone n1" {
		t.Errorf("after the reset: %q", got)
	}
}

// A node or instance that is removed and returns between two messages has lost what belonged to it.
func TestEventStreamOfRowsThatReturn(t *testing.T) {
	const n2 = `{"Node": {"Verb": "set", "Node": {"Node": "n2", "Address": "10.0.0.2"}}}`
	for _, tt := range []struct{ operations, want string }{
		{`{"Node": {"Verb": "delete", "Node": {"Node": "n2"}}}, ` + n2, "node n2, gone n2/db, gone n2/web-2, gone n2//c2, gone n2//serfHealth"},
		{`{"Service": {"Verb": "delete", "Node": "n2", "Service": {"ID": "web-2"}}}, {"Service": {"Verb": "set", "Node": "n2", "Service": {"ID": "web-2", "Service": "web"}}}`,
			"service n2/web-2, gone n2//c2"},
	} {
		f := newFixture(t, nil)
		twoWebs(f)
		live := follow(t, f, "")
		live.next()
		if r := f.do("PUT", "/v1/txn", "["+tt.operations+"]"); r.status != 200 {
			t.Fatalf("%s: %d %s", tt.operations, r.status, r.body)
		}
		if got := live.change(); got != tt.want {
			t.Errorf("%s: streamed %q, want %q", tt.operations, got, tt.want)
		}
		if event, data := follow(t, f, "3").next(); event != "reset" {
			t.Errorf("%s: resumed with %s %s", tt.operations, event, data)
		}
	}
}

func TestEventStreamBadInput(t *testing.T) {
	f := newFixture(t, nil)
	for _, tt := range []struct{ path, header, want string }{
		{"?index=x", "Accept: */*", `index: "x" is not an index`},
		{"", "Last-Event-ID: -1", `Last-Event-ID: "-1" is not an index`},
	} {
		if r := f.do("GET", "/v1/events/stream"+tt.path, "", tt.header); r.status != 400 || strings.TrimSpace(r.body) != tt.want {
			t.Errorf("%s %s: %d %s", tt.path, tt.header, r.status, r.body)
		}
	}
	if r := f.do("HEAD", "/v1/events/stream", ""); r.status != 200 {
		t.Errorf("HEAD: %d", r.status)
	}
}

func TestNoAgentListsEventsForAnother(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) { d.ToServer = http.HandlerFunc(echoRequest) })
	f.do("PUT", "/v1/event/fire/deploy", "")

	f.consensus.fail(errBehind)
	if r := f.do("GET", "/v1/event/list", ""); r.status != 500 {
		t.Errorf("an agent that is behind answers %d %s, want 500", r.status, r.body)
	}
	if r := f.do("GET", "/v1/event/list?index=1&wait=1ms", ""); !strings.Contains(r.body, "deploy") {
		t.Errorf("its watcher gets %d %s, want the agent's own list", r.status, r.body)
	}
}
