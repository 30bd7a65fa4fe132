package consulimport

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/source/consul"
	"muster/cmd/internal/migration/consuldata"
)

// The agent refuses transactions, and the name of each key is its response to that key's own write. The tests of the
// command use a real agent.
func TestApply(t *testing.T) {
	agent := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/txn" {
			w.WriteHeader(http.StatusConflict)
			return
		}

		var status int
		var body string
		if _, err := fmt.Sscanf(path.Base(r.URL.Path), "%d %s", &status, &body); err != nil {
			t.Errorf("%s: %v", r.URL.Path, err)
			status = http.StatusTeapot
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	})
	for key, c := range map[string]struct {
		want  Outcome
		stops bool
	}{
		"200 true":   {want: Added},
		"200 false":  {want: Differs},
		"403 denied": {want: Refused},
		"429 slower": {want: Pending, stops: true},
		"500 leader": {want: Pending, stops: true},
	} {
		muster, err := client.New(client.Config{Via: agent})
		if err != nil {
			t.Fatal(err)
		}
		p := &Plan{muster: muster}
		p.Rows = append(p.Rows, p.planKey(&api.Pair{Key: key}, nil))
		for i := range 3 * Conns {
			p.Rows = append(p.Rows, p.planKey(&api.Pair{Key: fmt.Sprintf("%d/200 true", i)}, nil))
		}
		p.add(queryKind, "later", p.Rows[1].write)
		var done atomic.Int64
		err = p.Apply(t.Context(), func() { done.Add(1) })
		if (err != nil) != c.stops || err != nil && !strings.Contains(err.Error(), key) {
			t.Errorf("%s: error %v", key, err)
		}
		if got, later := p.Rows[0].Outcome, p.Rows[len(p.Rows)-1].Outcome; got != c.want || (later == Pending) != c.stops {
			t.Errorf("%s: %s, and a later row is %s; want %s", key, got, later, c.want)
		}
		if p.Complete() != (c.want == Added) || int(done.Load()) != p.Writes() {
			t.Errorf("%s: complete %t, %d of %d writes reported", key, p.Complete(), done.Load(), p.Writes())
		}
	}
}

func TestKeysAreWrittenInTransactions(t *testing.T) {
	const ops = `[{"KV":{"Verb":"cas","Key":"new","Value":"MQ==","Flags":7}},{"KV":{"Verb":"cas","Key":"changed","Value":"Mg==","Index":5}}]`
	for name, c := range map[string]struct {
		status int
		want   string
	}{
		"it succeeds":            {http.StatusOK, "added replaced same"},
		"its outcome is unknown": {http.StatusInternalServerError, "pending pending same"},
	} {
		var requests []string
		muster, err := client.New(client.Config{Via: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			requests = append(requests, r.URL.Path+" "+string(body))
			w.WriteHeader(c.status)
		})})
		if err != nil {
			t.Fatal(err)
		}
		p := &Plan{muster: muster, opts: Options{Overwrite: true}}
		p.Rows = []Row{
			p.planKey(&api.Pair{Key: "new", Value: []byte("1"), Flags: 7, ModifyIndex: 99}, nil),
			p.planKey(&api.Pair{Key: "changed", Value: []byte("2"), ModifyIndex: 99}, &api.Pair{Key: "changed", ModifyIndex: 5}),
			p.planKey(&api.Pair{Key: "same"}, &api.Pair{Key: "same", ModifyIndex: 6}),
		}

		err = p.Apply(t.Context(), func() {})
		if (err == nil) != (c.status == http.StatusOK) {
			t.Errorf("%s: error %v", name, err)
		}
		if got := fmt.Sprintf("%s %s %s", p.Rows[0].Outcome, p.Rows[1].Outcome, p.Rows[2].Outcome); got != c.want {
			t.Errorf("%s: the outcomes are %s, want %s", name, got, c.want)
		}
		if got := strings.Join(requests, "\n"); got != "/v1/txn "+ops {
			t.Errorf("%s: want one transaction that expects muster's indexes, got:\n%s", name, got)
		}
	}
}

func TestTheNodeOfConsulK8sIsImportedWithAWarning(t *testing.T) {
	empty := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Consul-Index", "1")
		fmt.Fprint(w, "[]")
	})
	muster, err := client.New(client.Config{Via: empty})
	if err != nil {
		t.Fatal(err)
	}
	p := &Plan{muster: muster, owners: new(consul.Owners)}
	if err := p.planNodes(t.Context(), &consuldata.Snapshot{Nodes: []*consuldata.Node{{Node: "db"}, {Node: "k8s-sync"}}}); err != nil {
		t.Fatal(err)
	}
	if p.Writes() != 2 || len(p.Notes) != 1 || !strings.Contains(p.Notes[0], `-d '{"Node":"k8s-sync"}'`) {
		t.Errorf("%d writes with the notes %q", p.Writes(), p.Notes)
	}
}
