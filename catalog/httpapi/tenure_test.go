package httpapi

import (
	"github.com/google/uuid"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

// watchedState tells how far a read has got that is the only one.
type watchedState struct {
	*state.State
	reads func() int // of the consensus

	mu    sync.Mutex
	after int // this many reads
	looks int // there were
}

func watched(_ *Config, d *Deps) {
	d.State = &watchedState{State: d.State.(*state.State), reads: d.Consensus.(*fakeConsensus).readCount}
}

func (w *watchedState) Snapshot() *state.Snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	if reads := w.reads(); reads != w.after {
		w.after, w.looks = reads, 0
	}
	w.looks++
	return w.State.Snapshot()
}

// waitsAfter reports whether a read has come after some others, has looked for its answer, and then for what may end its wait.
func (w *watchedState) waitsAfter(reads int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.after > reads && w.looks > 1
}

// waiting sends a blocking read that nothing but its token can end, and returns when it waits.
func (g *guarded) waiting(who, path string) <-chan response {
	g.t.Helper()
	done, index := make(chan response, 1), g.by("manager", "GET", path, "").index()
	seen, reads := g.deps.State.(*watchedState), g.consensus.readCount()
	go func() {
		r, err := g.try(g.t.Context(), "GET", path+"?wait=5m&index="+index, "", "X-Consul-Token: "+g.tokens[who].SecretID)
		if err != nil {
			r.body = err.Error()
		}
		done <- r
	}()
	eventually(g.t, "the read waits", func() bool { return seen.waitsAfter(reads) })
	return done
}

// TestWaitEndsWithPermission: a blocking read ends when its token is gone, has expired, or has lost the permission.
func TestWaitEndsWithPermission(t *testing.T) {
	g := newGuarded(t, watched)
	revoke := func() { g.make("DELETE", "/v1/acl/token/"+g.tokens["victim"].AccessorID, "", new(bool)) }
	strip := func() {
		g.make("PUT", "/v1/acl/token/"+g.tokens["victim"].AccessorID, `{"Description": "nothing is left"}`, &acl.Token{})
	}
	for _, tt := range []struct {
		path   string
		change func() // nil: the token expires
		status int
		want   string
	}{
		{"/v1/kv/app/a", revoke, 403, "ACL not found"},
		{"/v1/health/service/web", revoke, 403, "ACL not found"},
		{"/v1/operator/autopilot/configuration", strip, 403, "Permission denied: "},
		{"/v1/kv/app/a", strip, 403, "Permission denied: "},
		{"/v1/health/service/web", strip, 200, "[]"},
		{"/v1/kv/app/a", nil, 403, "ACL not found"},
	} {
		victim := acl.Token{AccessorID: uuid.NewString(), SecretID: uuid.NewString()}
		if tt.change == nil {
			soon := time.Now().Add(300 * time.Millisecond)
			victim.ExpirationTime = &soon
		}
		policy, _ := g.state.Snapshot().ACL().PolicyNamed("reads")
		victim.Policies = []acl.Link{{ID: policy.ID}}
		g.commit(&command.ChangeACL{Change: acl.Change{SetToken: &victim}})
		g.tokens["victim"] = victim
		done := g.waiting("victim", tt.path)
		if tt.change != nil {
			tt.change()
		}
		if r := <-done; r.status != tt.status || !strings.HasPrefix(r.body, tt.want) {
			t.Errorf("%s: %d %s, want %d %s", tt.path, r.status, r.body, tt.status, tt.want)
		}
	}
}

// TestWaitGoesOn: other tokens and policies do not concern a read that waits.
func TestWaitGoesOn(t *testing.T) {
	g := newGuarded(t, watched)
	done := g.waiting("reads", "/v1/kv/app/a")
	g.grant("other", `key "x" { policy = "read" }`)
	g.commit(&command.SetKey{Key: []byte("app/a"), Value: []byte("news")})
	if r := <-done; r.status != 200 || !strings.Contains(r.body, "bmV3cw") {
		t.Errorf("%d %s", r.status, r.body)
	}
}

// TestStreamsEndWithPermission: so do streams, at once.
func TestStreamsEndWithPermission(t *testing.T) {
	for _, path := range []string{"/v1/agent/monitor", "/v1/agent/metrics/stream", "/v1/events/stream"} {
		g := newGuarded(t, nil)
		req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+g.Addrs()[0].String()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Consul-Token", g.tokens["reads"].SecretID)
		res, err := g.fixture.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		g.make("DELETE", "/v1/acl/token/"+g.tokens["reads"].AccessorID, "", new(bool))
		if _, err := io.Copy(io.Discard, res.Body); err != nil {
			t.Errorf("%s: %v", path, err)
		}
		t.Logf("%s ended %v after the token", path, time.Since(began))
		_ = res.Body.Close()
	}
}

// TestStreamTellsItsPart: a stream has the changes that its client may see, also of rows that are gone.
func TestStreamTellsItsPart(t *testing.T) {
	g := newGuarded(t, nil)
	web := follow(t, g.fixture, "", g.tokens["service"].SecretID)
	if event, _ := web.next(); event != "begin" {
		t.Fatal(event)
	}
	register := func(id, service string) {
		g.commit(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: id, Name: service, Weights: catalog.DefaultWeights}})
	}
	register("hidden", "db")
	register("a", "web")
	if got := web.change(); got != "service n1/a" {
		t.Error(got)
	}
	g.commit(&command.Deregister{Node: "n1", ServiceID: "hidden"})
	g.commit(&command.Deregister{Node: "n1", ServiceID: "a"})
	if got := web.change(); got != "gone n1/a" {
		t.Error(got)
	}
	register("b", "web")
	_ = web.change()
	register("b", "db") // out of sight
	if got := web.change(); got != "gone n1/b" {
		t.Error(got)
	}
	// Who was cut off, or has got other permissions, begins anew.
	if event, _ := follow(t, g.fixture, web.id, g.tokens["service"].SecretID).next(); event != "reset" {
		t.Error(event)
	}
	whole := follow(t, g.fixture, web.id, g.tokens["reads"].SecretID)
	register("c", "web")
	if got := whole.change(); got != "service n1/c" {
		t.Error(got)
	}
	_ = web.change()
	g.make("PUT", "/v1/acl/token/"+g.tokens["service"].AccessorID, `{"Policies": [{"Name": "reads"}]}`, &acl.Token{})
	register("d", "db")
	if event, _ := web.next(); event != "reset" {
		t.Error(event)
	}
}
