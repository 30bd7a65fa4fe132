package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Raft describes this server's raft member.
type Raft struct {
	term, commit, applied, last prometheus.Gauge
	leader, peers               prometheus.Gauge
	contact, stalled, full      prometheus.Gauge
	separated                   prometheus.Gauge
	elections                   prometheus.Counter
	commitTime                  prometheus.Observer
	applyErrors                 prometheus.Counter
}

func newRaft(reg prometheus.Registerer) *Raft {
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
		reg.MustRegister(g)
		return g
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		reg.MustRegister(c)
		return c
	}
	commitTime := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "muster_raft_commit_seconds",
		Help:    "Time from a command handed to raft to its application.",
		Buckets: latencyBuckets,
	})
	reg.MustRegister(commitTime)
	return &Raft{
		term:        gauge("muster_raft_term", "Current raft term."),
		commit:      gauge("muster_raft_commit_index", "Index of the last committed log entry."),
		applied:     gauge("muster_raft_applied_index", "Index of the last applied log entry."),
		last:        gauge("muster_raft_last_index", "Index of the last log entry on disk."),
		leader:      gauge("muster_raft_is_leader", "1 if this server leads, else 0."),
		peers:       gauge("muster_raft_peers", "Voting members of the raft configuration."),
		contact:     gauge("muster_raft_last_contact_seconds", "Time since the leader was last heard; 0 on the leader."),
		stalled:     gauge("muster_raft_disk_stalled", "1 while a write to disk is overdue and this server has withdrawn, else 0."),
		separated:   gauge("muster_raft_separated_servers", "Servers with another history, with which this one exchanges no votes and no log entries."),
		full:        gauge("muster_raft_disk_full", "1 while the disk has no room for the log and this server has left the cluster, else 0."),
		elections:   counter("muster_raft_leader_changes_total", "Times this server saw the leader change."),
		commitTime:  commitTime,
		applyErrors: counter("muster_raft_apply_failures_total", "Commands that could not be committed."),
	}
}

// RaftStatus is the state of a raft member at one moment.
type RaftStatus struct {
	Term, Commit, Applied, Last uint64
	Leader                      bool
	Peers                       int           // voting members
	Contact                     time.Duration // since the last contact with the leader
}

// Set records the status.
func (r *Raft) Set(s RaftStatus) {
	r.term.Set(float64(s.Term))
	r.commit.Set(float64(s.Commit))
	r.applied.Set(float64(s.Applied))
	r.last.Set(float64(s.Last))
	r.leader.Set(number(s.Leader))
	r.peers.Set(float64(s.Peers))
	r.contact.Set(s.Contact.Seconds())
}

// DiskStalled records whether a write to disk is overdue.
func (r *Raft) DiskStalled(stalled bool) { r.stalled.Set(number(stalled)) }

// DiskFull records whether the disk has no space for the log.
func (r *Raft) DiskFull(full bool) { r.full.Set(number(full)) }

func number(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

// Separated records how many servers have a different cluster history.
func (r *Raft) Separated(n int) { r.separated.Set(float64(n)) }

// LeaderChanged counts a change of leader.
func (r *Raft) LeaderChanged() { r.elections.Inc() }

// Committed records the time from submitting a command to applying it.
func (r *Raft) Committed(took time.Duration) { r.commitTime.Observe(took.Seconds()) }

// ApplyFailed counts a command that could not be committed.
func (r *Raft) ApplyFailed() { r.applyErrors.Inc() }
