package consulimport

import (
	"fmt"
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

// The name of each key is the agent's response to its write. The tests of the command use a real agent.
func TestApply(t *testing.T) {
	agent := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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

func TestBatchesOfKeys(t *testing.T) {
	keys := []*api.Pair{{Key: "a"}, {Key: "b"}, {Key: "c\xff"}, {Key: "d"}, {Key: "e", Value: make([]byte, maxBatchBytes)}}
	for range 130 {
		keys = append(keys, &api.Pair{Key: "f"})
	}
	var sizes []int
	for _, batch := range batchesOf(keys) {
		sizes = append(sizes, len(batch))
	}
	if got, want := fmt.Sprint(sizes), "[2 1 1 1 128 2]"; got != want {
		t.Errorf("got %s, want %s", got, want)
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
