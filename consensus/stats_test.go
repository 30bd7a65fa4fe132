package consensus

import (
	"strconv"
	"testing"

	"muster/contrib/testkit/testwait"
	"muster/metrics"
)

func TestStatsAndMetrics(t *testing.T) {
	simulate(t, func(t *testing.T) {
		reg := metrics.New(metrics.Build{})
		cfg := config("")
		cfg.Metrics = reg.Raft
		r, st := start(t, cfg)
		awaitLead(t, r, true)
		put(t, r, "a", "b")
		if _, err := r.Apply(expiredContext(t), set("c")); err == nil {
			t.Fatal("no error")
		}
		for key, want := range map[string]string{
			"state": "Leader", "leader": cfg.Address, "catalog_index": strconv.FormatUint(st.Applied(), 10),
			"ready": "true", "num_peers": "0", "last_contact": "0", "disk_stalled": "false", "failure": "",
		} {
			if got := r.Stats()[key]; got != want {
				t.Errorf("%s is %q, want %q", key, got, want)
			}
		}
		if peers := r.Peers(); len(peers) != 1 || peers[0] != cfg.Address || r.Leader() != cfg.Address {
			t.Errorf("peers %v, leader %s", peers, r.Leader())
		}
		for name, want := range map[string]float64{
			"muster_raft_is_leader": 1, "muster_raft_peers": 1, "muster_raft_leader_changes_total": 1,
			"muster_raft_commit_index": float64(r.raft.Load().CommitIndex()), "muster_raft_commit_seconds": 2, "muster_raft_apply_failures_total": 1,
			"muster_raft_disk_stalled": 0, "muster_raft_last_contact_seconds": 0,
		} {
			testwait.Until(t, name+" to match", func() bool { return gather(t, reg, name) == want })
		}
	})
}

// gather returns the value of a gauge or counter, or the count of a histogram.
func gather(t *testing.T, reg *metrics.Registry, name string) float64 {
	t.Helper()
	reading, err := reg.Read()
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range append(reading.Gauges, reading.Counters...) {
		if v.Name == name {
			return v.Value
		}
	}
	for _, o := range reading.Observations {
		if o.Name == name {
			return float64(o.Count)
		}
	}
	t.Fatalf("no series %s", name)
	return 0
}
