package metrics

import (
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// consulLines returns the samples with Consul's names, without those of the runtime and with only the 0.99 quantile.
func consulLines(r *Registry) string {
	w := httptest.NewRecorder()
	r.Handler(Health{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	out := "\n"
	for line := range strings.Lines(w.Body.String()) {
		if strings.HasPrefix(line, "consul_") && !strings.HasPrefix(line, "consul_runtime_") &&
			!strings.Contains(line, `"0.5"`) && !strings.Contains(line, `"0.9"`) {
			out += line
		}
	}
	return out
}

func withConsulNames(server bool) *Registry {
	r := New(Build{Datacenter: "dc1"})
	r.AddConsulNames(ConsulAgent{Node: "n1", Datacenter: "dc1", Server: server})
	r.Cluster.LeaderKnown(true)
	r.Catalog.Set(3, 5, 0, 7, 9)
	return r
}

func lead(r *Registry) {
	r.Raft.BecameCandidate()
	r.Raft.BecameCandidate()
	r.Raft.BecameLeader()
	r.Raft.LeaderChanged()
	r.Raft.Set(RaftStatus{Applied: 8, Last: 9, Leader: true, Peers: 3, Servers: 4, Followers: []time.Duration{20 * time.Millisecond, 60 * time.Millisecond}})
	r.Raft.Committed(2*time.Millisecond, 0)
	r.Raft.Committed(3*time.Millisecond, 2)
	r.Cluster.Autopilot(true, 1)
}

func TestConsulNamesAreOffByDefault(t *testing.T) {
	r := New(Build{})
	lead(r)
	r.DNS.Query(Slow, "A", "NOERROR", time.Millisecond)
	if got := consulLines(r); got != "\n" {
		t.Error(got)
	}
}

func TestConsulNamesOnTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := withConsulNames(true)
		lead(r)
		r.Gossip.LAN.Joined()
		r.Gossip.WAN.Joined()
		r.Gossip.LAN.Failed()
		want := `
consul_autopilot_failure_tolerance 1
consul_autopilot_healthy 1
consul_dns_domain_query{node="n1",quantile="0.99"} NaN
consul_dns_domain_query_sum{node="n1"} 0
consul_dns_domain_query_count{node="n1"} 0
consul_kvs_apply{quantile="0.99"} 3
consul_kvs_apply_sum 6
consul_kvs_apply_count 2
consul_raft_applied_index 8
consul_raft_apply 2
consul_raft_commitTime{quantile="0.99"} 3
consul_raft_commitTime_sum 5
consul_raft_commitTime_count 2
consul_raft_last_index 9
consul_raft_leader_lastContact{quantile="0.99"} 60
consul_raft_leader_lastContact_sum 80
consul_raft_leader_lastContact_count 2
consul_raft_peers 4
consul_raft_state_candidate 2
consul_raft_state_leader 1
consul_serf_member_failed 1
consul_serf_member_join 2
consul_server_isLeader 1
consul_state_kv_entries{datacenter="dc1"} 7
consul_state_nodes{datacenter="dc1"} 3
consul_state_service_instances{datacenter="dc1"} 5
`
		if got := consulLines(r); got != want {
			t.Error(got)
		}
	})
}

func TestConsulNamesOnAFormerLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := withConsulNames(true)
		lead(r)
		consulLines(r)
		r.Cluster.NotLeading()
		r.Raft.LeaderChanged()
		r.Raft.Set(RaftStatus{Peers: 3, Servers: 3, Contact: time.Second})
		time.Sleep(11 * time.Second)
		got := consulLines(r)
		for part, want := range map[string]bool{
			"consul_autopilot_": false, "consul_raft_peers": false, "consul_server_isLeader 0\n": true, "consul_raft_state_leader 1\n": true,
			`lastContact{quantile="0.99"} NaN`: true, "lastContact_count 2\n": true, `commitTime{quantile="0.99"} NaN`: true,
		} {
			if strings.Contains(got, part) != want {
				t.Errorf("has %q: want %v, in%s", part, want, got)
			}
		}
		r.Cluster.LeaderKnown(false)
		if got := consulLines(r); !strings.HasPrefix(got, "\nconsul_autopilot_failure_tolerance 0\nconsul_autopilot_healthy 0\n") {
			t.Errorf("without a leader:%s", got)
		}
	})
}

func TestConsulNamesOnAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := withConsulNames(false)
		r.Cluster.LeaderKnown(false)
		r.DNS.Query(Slow, "SRV", "NOERROR", 4*time.Millisecond)
		r.DNS.Query(Slow, "PTR", "NOERROR", time.Second)
		r.DNS.ForeignQuery(Slow, "A", "NOERROR", time.Second)
		tally := r.DNS.NewTally()
		for range 3 {
			tally.Count(tally.Cell(Hit, "A", "NOERROR"))
			tally.Count(tally.ForeignCell(Hit, "A", "NOERROR"))
			tally.Count(tally.CookieCell(CookieGood))
		}
		tally.Flush(time.Millisecond)
		want := `
consul_dns_domain_query{node="n1",quantile="0.99"} 4
consul_dns_domain_query_sum{node="n1"} 7
consul_dns_domain_query_count{node="n1"} 4
consul_serf_member_failed 0
consul_serf_member_join 0
`
		if got := consulLines(r); got != want {
			t.Error(got)
		}
	})
}

func TestConsulNamesHaveSourcesAndAreDocumented(t *testing.T) {
	r := withConsulNames(true)
	lead(r)
	families, err := r.gatherer().Gather()
	if err != nil {
		t.Fatal(err)
	}
	page, exported := readFile(t, "../contrib/docs/reference/metrics.md"), map[string]bool{}
	for _, f := range families {
		exported[f.GetName()] = true
		if name := f.GetName(); strings.HasPrefix(name, "consul_") && !strings.Contains(page, "`"+name+"`") {
			t.Errorf("metrics.md lacks %s", name)
		}
	}
	for _, alias := range consulAliases {
		if !exported[alias.name] {
			t.Errorf("%s is missing: is there a series %s?", alias.name, alias.from)
		}
	}
}
