package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/archive"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
	"muster/contrib/testkit/testwait"
)

// fakeSnapshots restores into one state.
type fakeSnapshots struct {
	dir string

	mu       sync.Mutex
	state    *state.State
	restored int   // calls of Restore
	failure  error // returned by Restore; nil: none
}

func (f *fakeSnapshots) About() archive.About {
	return archive.About{Term: 4, Datacenter: "dc1", Node: "n1", Build: "1.0.0"}
}

func (f *fakeSnapshots) Spool() string { return f.dir }

func (f *fakeSnapshots) Restore(_ context.Context, state io.Reader) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.restored++
	if f.failure != nil {
		return f.failure
	}
	return f.state.Restore(state)
}

func (f *fakeSnapshots) calls() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.restored
}

// newSnapshotFixture returns a server whose state is larger than the limit on ordinary request bodies.
func newSnapshotFixture(t *testing.T) (*fixture, *fakeSnapshots) {
	t.Helper()
	snapshots := &fakeSnapshots{dir: t.TempDir()}
	f := newFixture(t, func(_ *Config, d *Deps) { d.Snapshots = snapshots })
	snapshots.state = f.state
	random := rand.NewChaCha8([32]byte{})
	for i := range 2 {
		value := make([]byte, catalog.MaxValueBytes)
		_, _ = random.Read(value)
		if _, err := f.consensus.Apply(t.Context(), &command.SetKey{Key: fmt.Appendf(nil, "k%d", i), Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	return f, snapshots
}

// persisted returns the fixture's state as bytes.
func (f *fixture) persisted() []byte {
	f.t.Helper()
	var b bytes.Buffer
	if err := f.state.Snapshot().Persist(&b); err != nil {
		f.t.Fatal(err)
	}
	return b.Bytes()
}

func TestSnapshotRoundTrip(t *testing.T) {
	t.Parallel()
	f, snapshots := newSnapshotFixture(t)
	before := f.persisted()
	r := f.do("GET", "/v1/snapshot", "", "Accept-Encoding: gzip")
	m, err := archive.Verify(strings.NewReader(r.body), nil)
	if r.status != 200 || err != nil || m.Index != 2 || m.Counts.Keys != 2 || m.Term != 4 || m.Node != "n1" || time.Since(m.Created).Abs() > time.Hour {
		t.Fatalf("%d, %v: %+v", r.status, err, m)
	}
	for name, want := range map[string]string{
		"Content-Type": "application/x-gzip", "Content-Encoding": "", "X-Consul-Index": "2", "X-Consul-KnownLeader": "true", "X-Consul-LastContact": "0",
	} {
		if got := r.header.Get(name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	if mode := f.consensus.lastRead(); mode != catalog.Consistent {
		t.Errorf("read in mode %v, want consistent", mode)
	}
	if r := f.do("GET", "/v1/snapshot?stale", ""); r.status != 200 || f.consensus.lastRead() != catalog.Stale || r.header.Get("X-Consul-LastContact") != "1500" {
		t.Errorf("stale: %d %v in mode %v", r.status, r.header, f.consensus.lastRead())
	}
	if r := f.do("HEAD", "/v1/snapshot", ""); r.status != 200 || r.body != "" || r.index() != "2" {
		t.Errorf("HEAD: %+v", r)
	}

	f.put("/v1/kv/later", "x")
	if len(r.body) <= endpoint.MaxBodyBytes {
		t.Fatalf("the archive has %d bytes, which any body may have", len(r.body))
	}
	if r := f.do("PUT", "/v1/snapshot", r.body); r.status != 200 || r.body != "" {
		t.Fatalf("restore: %+v", r)
	}
	var foreign bytes.Buffer
	if _, err := archive.Write(&foreign, f.state.Snapshot(), archive.About{Datacenter: "dc9"}); err != nil {
		t.Fatal(err)
	}
	if r := f.do("PUT", "/v1/snapshot", foreign.String()); r.status != 200 || !strings.Contains(r.body, "from datacenter dc9, and was restored into dc1") {
		t.Errorf("restore from another datacenter: %+v", r)
	}
	if after := f.persisted(); !bytes.Equal(before, after) || snapshots.calls() != 2 {
		t.Errorf("restored %d times, to another state", snapshots.calls())
	}
}

func TestSnapshotsAreRefused(t *testing.T) {
	t.Parallel()
	f, snapshots := newSnapshotFixture(t)
	good := f.get("/v1/snapshot")
	damaged := []byte(good)
	damaged[len(damaged)/2] ^= 1
	before := f.persisted()
	for _, tc := range []struct {
		what, body string
		headers    []string
		status     int
		why        string
	}{
		{what: "nothing", status: 400, why: "snapshot refused, nothing was changed: "},
		{what: "text", body: "hello", status: 400, why: "nothing was changed"},
		{what: "half of it", body: good[:len(good)/2], status: 400, why: "nothing was changed"},
		{what: "all but a byte", body: good[:len(good)-1], status: 400, why: "nothing was changed"},
		{what: "a damaged one", body: string(damaged), status: 400, why: "nothing was changed"},
		{what: "two", body: good + good, status: 400, why: "more data follows"},
		{what: "a foreign page", body: good, headers: []string{"Sec-Fetch-Site: cross-site"}, status: 403, why: "cross-site"},
		{what: "another host", body: good, headers: []string{"Host: evil.example"}, status: 421, why: "evil.example"},
	} {
		if r := f.do("PUT", "/v1/snapshot", tc.body, tc.headers...); r.status != tc.status || !strings.Contains(r.body, tc.why) {
			t.Errorf("%s: %d %s, want %d %s", tc.what, r.status, r.body, tc.status, tc.why)
		}
	}
	// Content-Length exceeds the limit, or exceeds what is sent.
	if status, _ := f.raw("PUT /v1/snapshot HTTP/1.1\r\nHost: n1\r\nContent-Length: 8589934592\r\n\r\n"); status != 413 {
		t.Errorf("a body over the limit: %d", status)
	}
	conn, err := net.Dial("tcp", f.Addrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "PUT /v1/snapshot HTTP/1.1\r\nHost: n1\r\nContent-Length: %d\r\n\r\n%s", len(good)+1, good)
	_ = conn.Close()
	testwait.Until(t, "the end of all PUTs, the cut one too", func() bool {
		return strings.Count(f.log.String(), "method=PUT route=/v1/snapshot status=") == 10
	})
	if r := f.do("POST", "/v1/snapshot", good); r.status != 405 || r.header.Get("Allow") != "GET, HEAD, PUT" {
		t.Errorf("POST: %+v", r)
	}
	if after := f.persisted(); !bytes.Equal(before, after) || snapshots.calls() != 0 {
		t.Errorf("after refusals alone, %d restores were begun", snapshots.calls())
	}
}

func TestSnapshotFailures(t *testing.T) {
	t.Parallel()
	f, snapshots := newSnapshotFixture(t)
	good := f.get("/v1/snapshot")
	snapshots.failure = catalog.Errorf(catalog.Unavailable, "not the leader any more")
	if r := f.do("PUT", "/v1/snapshot", good); r.status != 500 || r.body != "not the leader any more" {
		t.Errorf("without a leader: %+v", r)
	}
	snapshots.dir = filepath.Join(snapshots.dir, "none")
	if r := f.do("PUT", "/v1/snapshot", good); r.status != 500 || r.body != endpoint.InternalErrorText || !strings.Contains(f.log.String(), "none/muster-restore-") {
		t.Errorf("without a place to put it: %+v", r)
	}
	f.consensus.fail(catalog.Errorf(catalog.Unavailable, "no leader"))
	if r := f.do("GET", "/v1/snapshot", ""); r.status != 500 || r.body != "no leader" {
		t.Errorf("GET without a leader: %+v", r)
	}
	without := newFixture(t, nil)
	for _, method := range []string{"GET", "PUT"} {
		if r := without.do(method, "/v1/snapshot", good); r.status != 501 || r.body != "this agent serves no snapshots" {
			t.Errorf("%s where there are no snapshots: %+v", method, r)
		}
	}
}

// Client agents hold no keys, so they forward snapshots of any size to a server.
func TestSnapshotsThroughAClientAgent(t *testing.T) {
	t.Parallel()
	f, snapshots := newSnapshotFixture(t)
	a := newClientAgent(t, proxyTo(f))
	before := f.persisted()
	saved := a.get("/v1/snapshot")
	f.put("/v1/kv/later", "x")
	if r := a.do("PUT", "/v1/snapshot", saved[:len(saved)-1]); r.status != 400 || !strings.Contains(r.body, "nothing was changed") {
		t.Errorf("a cut one: %d %s", r.status, r.body)
	}
	if r := a.do("PUT", "/v1/snapshot", saved); r.status != 200 || snapshots.calls() != 1 {
		t.Errorf("%d %s after %d restores", r.status, r.body, snapshots.calls())
	}
	if !bytes.Equal(before, f.persisted()) {
		t.Error("restored to another state")
	}
}

func TestRestoreNamesTheTokensThatItRevives(t *testing.T) {
	snapshots := &fakeSnapshots{dir: t.TempDir()}
	g := newACLAgent(t, func(_ *Config, d *Deps) { d.Snapshots = snapshots })
	snapshots.state = g.state

	var stolen, plain acl.Token
	g.manage("PUT", "/v1/acl/token", `{"Description": "ci\nrunner"}`, &plain)
	g.manage("PUT", "/v1/acl/token", `{"Description": "stolen", "Policies": [{"Name": "global-management"}]}`, &stolen)
	saved := g.as("manager", "GET", "/v1/snapshot", "").body

	for _, token := range []acl.Token{stolen, plain, g.tokens["expired"]} {
		g.commit(&command.ChangeACL{Change: acl.Change{DeleteToken: token.AccessorID}})
	}

	const deletion = ". To delete it, run: muster acl token delete -datacenter dc1 -accessor-id "
	want := `the restore has brought back the management token "stolen"` + deletion + stolen.AccessorID + "\n" +
		`the restore has brought back the token "ci\nrunner"` + deletion + plain.AccessorID
	if r := g.as("manager", "PUT", "/v1/snapshot", saved); r.status != 200 || r.body != want {
		t.Errorf("got %d %q, want %q", r.status, r.body, want)
	}

	fresh, _ := newSnapshotFixture(t)
	if r := fresh.do("PUT", "/v1/snapshot", saved); r.status != 200 || r.body != "" {
		t.Errorf("a cluster that never had tokens: got %d %q, want no warning", r.status, r.body)
	}
}
