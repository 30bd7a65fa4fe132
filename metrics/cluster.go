package metrics

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Cluster describes the state of the whole datacenter.
type Cluster struct {
	leader prometheus.Gauge
	backup prometheus.Gauge

	noAddress prometheus.Gauge
	clock     prometheus.Gauge

	outOfReach prometheus.Gauge

	healthy, tolerance  prometheus.Gauge
	differs, withdrawn  prometheus.Gauge
	uncommitted, paused prometheus.Gauge
}

func newCluster(reg prometheus.Registerer, datacenter string) *Cluster {
	c := &Cluster{
		leader: prometheus.NewGauge(prometheus.GaugeOpts{
			Name:        "muster_leader_known",
			Help:        "1 while this agent knows the leader of its datacenter, else 0.",
			ConstLabels: prometheus.Labels{"datacenter": datacenter},
		}),
		backup: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_backup_failed",
			Help: "1 if the last backup that snapshot_agent tried on this server failed, else 0.",
		}),
	}
	c.healthy = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_autopilot_healthy",
		Help: "1 if the leader finds all servers healthy and all vote, else 0. NaN except on the leader.",
	})
	c.tolerance = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_autopilot_failure_tolerance",
		Help: "Servers that may fail while the rest can still elect a leader. NaN except on the leader.",
	})
	c.differs = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_server_data_differs",
		Help: "1 while this server's data differs from another voter's and no majority has the same, else 0.",
	})
	c.withdrawn = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_server_withdrawn",
		Help: "1 if this server has withdrawn because its data differs from that of the cluster, else 0.",
	})
	c.uncommitted = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_health_uncommitted_instances",
		Help: "Instances that this agent's DNS leaves out on evidence that its catalog does not have yet.",
	})
	c.paused = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_health_verdicts_paused",
		Help: "1 while this server leads and fails no node, because nearly all clients are silent, else 0.",
	})
	c.noAddress = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_address_missing",
		Help: "1 while the host lacks an address at which other agents reach this one, else 0.",
	})
	c.clock = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_clock_offset_seconds",
		Help: "How far this server's clock is ahead of the time that most servers agree on. Without such a time, the largest difference to another server. NaN if not known.",
	})
	c.outOfReach = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_dns_hosts_out_of_reach",
		Help: "Hosts that the catalog has as alive, and that this agent cannot reach. Always 0 if dns_config.prefer_reachable is off.",
	})
	reg.MustRegister(c.outOfReach)

	c.ClockOffset(0, false)
	c.NotLeading()
	reg.MustRegister(c.noAddress, c.clock, c.leader, c.backup, c.healthy, c.tolerance, c.differs, c.withdrawn, c.uncommitted, c.paused)
	return c
}

// LeaderKnown records whether this agent knows a leader.
func (c *Cluster) LeaderKnown(known bool) { c.leader.Set(boolValue(known)) }

// AddressMissing records whether the agent lacks an address for the cluster.
func (c *Cluster) AddressMissing(missing bool) { c.noAddress.Set(boolValue(missing)) }

// ClockOffset records how far this agent's clock is ahead of those of the servers, if that is known.
func (c *Cluster) ClockOffset(offset time.Duration, known bool) {
	if !known {
		c.clock.Set(math.NaN())
		return
	}
	c.clock.Set(offset.Seconds())
}

// BackupFailed records whether the last backup failed.
func (c *Cluster) BackupFailed(failed bool) { c.backup.Set(boolValue(failed)) }

// DataDiffers records the result of comparing this server's data with that of the others.
func (c *Cluster) DataDiffers(differs, withdrawn bool) {
	c.differs.Set(boolValue(differs))
	c.withdrawn.Set(boolValue(withdrawn))
}

// Health records how many instances DNS leaves out without a commit, and whether the leader's verdicts are paused.
func (c *Cluster) Health(uncommitted int, paused bool) {
	c.uncommitted.Set(float64(uncommitted))
	c.paused.Set(boolValue(paused))
}

// OutOfReach records how many hosts this agent cannot reach.
func (c *Cluster) OutOfReach(hosts int) { c.outOfReach.Set(float64(hosts)) }

// Autopilot records the leader's view of the servers' health.
func (c *Cluster) Autopilot(healthy bool, tolerance int) {
	c.healthy.Set(boolValue(healthy))
	c.tolerance.Set(float64(tolerance))
}

// NotLeading clears the autopilot gauges, which only the leader can know.
func (c *Cluster) NotLeading() {
	c.healthy.Set(math.NaN())
	c.tolerance.Set(math.NaN())
}

func boolValue(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// Raft describes this server's raft member.
type Raft struct {
	term, commit, applied, last prometheus.Gauge
	leader, peers               prometheus.Gauge
	contact, stalled, full      prometheus.Gauge
	conflicts                   prometheus.Gauge
	elections                   prometheus.Counter
	commitTime                  prometheus.Observer
	applyErrors                 prometheus.Counter
	consul                      *consulRaft // nil without Consul's names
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
		Help:    "Time from submitting a command to raft until it is applied.",
		Buckets: latencyBuckets,
	})
	reg.MustRegister(commitTime)
	return &Raft{
		term:        gauge("muster_raft_term", "Current raft term."),
		commit:      gauge("muster_raft_commit_index", "Index of the last committed log entry."),
		applied:     gauge("muster_raft_applied_index", "Index of the last applied log entry."),
		last:        gauge("muster_raft_last_index", "Index of the last log entry on disk."),
		leader:      gauge("muster_raft_is_leader", "1 if this server is the leader, else 0."),
		peers:       gauge("muster_raft_peers", "Voting members of the raft configuration."),
		contact:     gauge("muster_raft_last_contact_seconds", "Time since the leader was last heard; 0 on the leader."),
		stalled:     gauge("muster_raft_disk_stalled", "1 while a write to disk is overdue and this server has disconnected from the others, else 0."),
		conflicts:   gauge("muster_raft_separated_servers", "Servers whose data has another lineage, with which this one exchanges no votes and no log entries."),
		full:        gauge("muster_raft_disk_full", "1 while the disk has no space for the log and this server has left the cluster, else 0."),
		elections:   counter("muster_raft_leader_changes_total", "Times this server saw the leader change."),
		commitTime:  commitTime,
		applyErrors: counter("muster_raft_apply_failures_total", "Commands that could not be committed."),
	}
}

// RaftStatus is the state of a raft member at one moment.
type RaftStatus struct {
	Term, Commit, Applied, Last uint64
	Leader                      bool
	Peers                       int             // voting members
	Servers                     int             // all members
	Contact                     time.Duration   // since the last contact with the leader
	Followers                   []time.Duration // on the leader: since it last reached each other voter
}

// Set records the status.
func (r *Raft) Set(s RaftStatus) {
	r.term.Set(float64(s.Term))
	r.commit.Set(float64(s.Commit))
	r.applied.Set(float64(s.Applied))
	r.last.Set(float64(s.Last))
	r.leader.Set(boolValue(s.Leader))
	r.peers.Set(float64(s.Peers))
	r.contact.Set(s.Contact.Seconds())
	if r.consul != nil {
		r.consul.set(s)
	}
}

// DiskStalled records whether a write to disk is overdue.
func (r *Raft) DiskStalled(stalled bool) { r.stalled.Set(boolValue(stalled)) }

// DiskFull records whether the disk has no space for the log.
func (r *Raft) DiskFull(full bool) { r.full.Set(boolValue(full)) }

// LineageConflicts records how many servers have a different cluster lineage.
func (r *Raft) LineageConflicts(n int) { r.conflicts.Set(float64(n)) }

// LeaderChanged counts a change of leader.
func (r *Raft) LeaderChanged() { r.elections.Inc() }

// BecameCandidate counts a candidacy of this server.
func (r *Raft) BecameCandidate() {
	if r.consul != nil {
		r.consul.candidate.Inc()
	}
}

// BecameLeader counts an election that this server won.
func (r *Raft) BecameLeader() {
	if r.consul != nil {
		r.consul.leader.Inc()
	}
}

// Committed records the time from submitting a command to applying it, and how many writes to keys it held.
func (r *Raft) Committed(took time.Duration, keyWrites uint64) {
	r.commitTime.Observe(took.Seconds())
	if r.consul != nil {
		r.consul.commit.observe(took, 1)
		r.consul.keys.observe(took, keyWrites)
	}
}

// ApplyFailed counts a command that could not be committed.
func (r *Raft) ApplyFailed() { r.applyErrors.Inc() }
