package consensus

import (
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog/stats"
	"muster/metrics"
)

// Stats returns diagnostics for operators. It has raft's own keys (state, term, commit_index and so on), plus leader,
// catalog_index, ready and disk_stalled. The keys disk_full, missing_file and failure are present only with their
// cause. It is empty before Start.
func (r *Replica) Stats() map[string]string {
	node := r.raft.Load()
	if node == nil {
		return map[string]string{}
	}
	s := node.Stats()
	s["latest_configuration_index"] = strconv.FormatUint(r.ServersIndex(), 10) // raft always reports 0
	s["leader"] = r.Leader()
	s["catalog_index"] = strconv.FormatUint(r.state.Applied(), 10)
	s["ready"] = strconv.FormatBool(r.Ready())
	p := r.paused()
	s[stats.Name(stats.DiskStalled)] = strconv.FormatBool(p == nil && r.watchdog.Stalled())
	if p != nil {
		s[stats.Name(stats.DiskFull)] = p.err().Error()
	}
	if path := r.missing.path.Load(); path != nil {
		s[stats.Name(stats.MissingFile)] = *path
	}
	if err := r.Err(); err != nil {
		s[stats.Name(stats.RaftFailure)] = err.Error()
	}
	return s
}

// LastContact returns the time since the last contact with the leader, or since Start if there was none. It is 0 on the
// leader and before Start. The state can be older than that; see [Replica.Age].
func (r *Replica) LastContact() time.Duration {
	node := r.raft.Load()
	if node == nil || r.isEstablishedLeader(node) {
		return 0
	}
	last := node.LastContact()
	if last.IsZero() {
		last = time.Unix(0, r.priorContact.Load())
	}
	return time.Since(last)
}

// Term returns the newest raft term that this replica knows. It is 0 before Start.
func (r *Replica) Term() uint64 {
	if node := r.raft.Load(); node != nil {
		return node.CurrentTerm()
	}
	return 0
}

// CommitIndex returns the last index that this replica knows to be committed. It is 0 before Start.
func (r *Replica) CommitIndex() uint64 {
	if node := r.raft.Load(); node != nil {
		return r.progress.commitIndex(node)
	}
	return 0
}

// Behind returns how many known committed entries the state has not applied yet. Trailing no-ops and barriers do not
// count. It is 0 before Start.
func (r *Replica) Behind() uint64 {
	node := r.raft.Load()
	if node == nil {
		return 0
	}
	return r.progress.behind(node)
}

// logRefused logs an inbound raft connection that was refused.
func (r *Replica) logRefused(remote net.Addr, reason string) {
	r.raftLog.Warn("raft connection refused", "remote", remote, "reason", reason)
}

func (r *Replica) updateMetrics(node *raft.Raft) {
	servers := node.GetConfiguration().Configuration().Servers
	status := metrics.RaftStatus{
		Term:    node.CurrentTerm(),
		Commit:  r.progress.commitIndex(node),
		Applied: node.AppliedIndex(),
		Last:    node.LastIndex(),
		Leader:  r.isEstablishedLeader(node),
		Servers: len(servers),
		Contact: r.LastContact(),
	}
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		status.Peers++
		if status.Leader && s.ID != raft.ServerID(r.cfg.ID) {
			status.Followers = append(status.Followers, r.transport.Contacts().Silence(s.ID, status.Term))
		}
	}
	r.cfg.Metrics.Set(status)
}

// LastIndex returns the index of the last entry in the local log, committed or not. It is 0 before Start.
func (r *Replica) LastIndex() uint64 {
	node := r.raft.Load()
	if node == nil {
		return 0
	}
	return node.LastIndex()
}

// ServersIndex returns the log index of the configuration that Servers returns, which raft does not expose. It is 0
// before Start.
func (r *Replica) ServersIndex() uint64 {
	node := r.raft.Load()
	if node == nil {
		return 0
	}
	// An uncommitted configuration counts too.
	for i := node.LastIndex(); i > r.progress.commitIndex(node); i-- {
		var l raft.Log
		if err := r.store.Entry(i, &l); err != nil {
			break // compacted
		}
		if l.Type == raft.LogConfiguration {
			return i
		}
	}
	return max(r.fsm.Load().configIndex.Load(), r.store.Backend().NewestSnapshot().ConfigurationIndex)
}
