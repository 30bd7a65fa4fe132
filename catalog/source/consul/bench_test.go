package consul

import (
	"encoding/json"
	"fmt"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// tenThousand returns a Consul catalog with 10,000 instances on 500 nodes, and a muster catalog with copies of them.
func tenThousand(b *testing.B) (from, to []Host) {
	consul, muster := state.New(), state.New()
	index := uint64(0)
	for n := range 500 {
		for i := range 20 {
			index++
			_, err := consul.Apply(index, &command.Register{
				Node:     catalog.Node{Name: fmt.Sprintf("n%d", n), Address: fmt.Sprintf("10.1.%d.%d", n/250, n%250+1)},
				Instance: &catalog.Instance{ID: fmt.Sprintf("s%d", i), Name: fmt.Sprintf("svc%d", i), Port: 8000 + i, Tags: []string{"v1"}, Meta: map[string]string{"team": "a"}, Weights: catalog.DefaultWeights},
				Checks:   []*catalog.Check{{ID: fmt.Sprintf("c%d", i), Name: "http", Status: catalog.Passing, ServiceID: fmt.Sprintf("s%d", i), Output: "HTTP GET http://127.0.0.1:8000/health: 200 OK"}},
			})
			if err != nil {
				b.Fatal(err)
			}
		}
	}
	from = HostsOf(consul.Snapshot())
	d := ToMuster("dc1")
	plan, _, _ := d.Plan(from, nil)
	for _, c := range plan {
		index++
		if _, err := muster.Apply(index, c.Register); err != nil {
			b.Fatal(err)
		}
	}
	return from, HostsOf(muster.Snapshot())
}

// BenchmarkPlan compares catalogs that are in sync.
func BenchmarkPlan(b *testing.B) {
	from, to := tenThousand(b)
	d := ToMuster("dc1")
	for b.Loop() {
		if plan, _, _ := d.Plan(from, to); len(plan) > 0 {
			b.Fatal("there is something to do")
		}
	}
}

// BenchmarkRead decodes a response in which one node has changed.
func BenchmarkRead(b *testing.B) {
	from, _ := tenThousand(b)
	hosts := make([]wireHost, len(from))
	for i, h := range from {
		hosts[i] = wiredHost(h)
	}
	r, n := newReader(), 0
	for b.Loop() {
		b.StopTimer()
		n++
		hosts[7].Checks[3].Output = fmt.Sprint(n)
		text, err := json.Marshal(hosts)
		if err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		if got, err := r.read(text); err != nil || len(got) != len(hosts) {
			b.Fatal(err)
		}
	}
}
