package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/consensus/leader"
	"muster/consensus/rpc"
)

// Integrity keeps a server whose data differs from the cluster's from serving it. A server is taken out in three ways:
//   - It withdraws when raft or the comparison of digests finds a difference. This survives restarts.
//   - It is superseded when the cluster was recovered without it.
//   - It is an outsider while most servers have another cluster's lineage. This ends by itself.
//
// On a client, nothing ever differs.
type Integrity struct {
	Node   *Node
	Logger *slog.Logger

	comparison *leader.Comparison // nil on clients, and before Resume
	outsider   atomic.Bool
}

// withdrawalFile records why a server has withdrawn. Without it, a restarted server would answer, vote and lead until
// the next comparison, and a leader's snapshot could replace its data. It is in the raft directory, so that deleting
// the raft data also deletes it.
const withdrawalFile = "raft/withdrawn"

// Resume restores a withdrawal after a restart, unless the server is now configured to alert only. Call it before raft
// starts.
func (in *Integrity) Resume() error {
	n := in.Node
	in.comparison = &leader.Comparison{
		Node: n.ID, State: n.State, Servers: n.Replica.Servers, LeaderWatch: n.Replica.LeaderWatch, Ask: n.Forwarder.Digest,
		Name: n.NameOf, Withdraw: in.Withdraw, Logger: in.Logger.With("component", "raft"),
	}
	path := datadir.Path(in.Node.Config().DataDir, withdrawalFile)
	text, err := os.ReadFile(path)
	cause := strings.TrimSpace(string(text))
	switch {
	case path == "" || errors.Is(err, fs.ErrNotExist):
		return nil
	case !in.Node.Config().WithdrawIfDataDiffers:
		return endWithdrawal(path, "withdraw_if_data_differs is off", in.Logger)
	case err != nil:
		cause = fmt.Sprintf("its data differs from that of the others (%v)", err)
	}
	in.quarantine(cause)
	return nil
}

// Compare periodically compares this server's data with that of the others, until ctx ends. Call Resume first.
func (in *Integrity) Compare(ctx context.Context) { in.comparison.Run(ctx) }

// Withdraw takes this server out of the cluster and keeps its data. It returns false if the server is configured to
// alert only.
func (in *Integrity) Withdraw(cause error) bool {
	if !in.Node.Config().WithdrawIfDataDiffers {
		return false
	}
	in.SaveWithdrawal(cause)
	in.quarantine(cause.Error())
	return true
}

// SaveWithdrawal makes a withdrawal survive a restart. The first cause is kept.
func (in *Integrity) SaveWithdrawal(cause error) {
	path := datadir.Path(in.Node.Config().DataDir, withdrawalFile)
	if _, err := os.Stat(path); path == "" || err == nil {
		return
	}
	if err := atomicfile.Replace(path, []byte(cause.Error()+"\n")); err != nil {
		in.Logger.Error("withdrawal not saved: after a restart this server takes part until it has compared its data again", "error", err)
	}
}

func (in *Integrity) quarantine(cause string) {
	in.Node.Replica.Quarantine(fmt.Errorf("this server has withdrawn: %s", cause))
	in.Logger.Error("this server withdraws: it answers no DNS and feeds no clients, and keeps its data", "cause", cause, "remedy", leader.DifferenceRemedy)
}

// EndWithdrawalForRecovery ends a withdrawal if an operator has chosen this server's data by writing a peers.json. Call
// it before the replica is built, which renames that file.
func EndWithdrawalForRecovery(dataDir string, log *slog.Logger) error {
	path := datadir.Path(dataDir, withdrawalFile)
	for _, needed := range []string{path, datadir.Path(dataDir, "raft/peers.json")} {
		if _, err := os.Stat(needed); err != nil {
			return nil // the reader of the file reports any other error
		}
	}
	return endWithdrawal(path, "the cluster is recovered from its data", log)
}

func endWithdrawal(path, why string, log *slog.Logger) error {
	log.Warn("this server had withdrawn and takes part again", "why", why)
	return atomicfile.Remove(path)
}

// Withdrawn reports whether this is a server that has withdrawn.
func (in *Integrity) Withdrawn() bool {
	return in.Node.Replica != nil && in.Node.Replica.Quarantined() != nil
}

// sidelined reports whether this server has withdrawn, or was superseded by a recovery. Other agents must not use it.
func (in *Integrity) sidelined() bool {
	return in.Withdrawn() || in.Node.Replica != nil && in.Node.Replica.ExcludedByRecovery()
}

// Unfit returns why this agent should get no traffic even though it has a catalog, or nil.
func (in *Integrity) Unfit() error {
	if err := in.Node.Refusal(); err != nil {
		return err
	}
	if in.sidelined() || in.outsider.Load() {
		return errors.New("this server has withdrawn, because its data differs from that of the others: run `muster doctor` on it")
	}
	return errors.Join(in.Node.CertError(), in.Node.GossipError())
}

// CanAnswerDNS reports whether this agent has a catalog, and no sign that it differs from the cluster's.
func (in *Integrity) CanAnswerDNS() bool {
	revokedServer := in.Node.Replica != nil && in.Node.Revoked.Load()
	return in.Node.Ready() && !in.outsider.Load() && !in.sidelined() && !revokedServer
}

// Difference describes how this server's data differs from that of the other servers. It is "" if the data is the same,
// and on clients.
func (in *Integrity) Difference() string {
	if in.comparison == nil {
		return ""
	}
	if cause := in.Node.Replica.Quarantined(); cause != nil {
		return cause.Error()
	}
	return in.comparison.Difference()
}

// LogPosition reports this server's raft position and health to the leader.
func (in *Integrity) LogPosition() rpc.ServerStatus {
	return rpc.ServerStatus{
		Term: in.Node.Replica.Term(), LastIndex: in.Node.Replica.LastIndex(), LastContact: in.Node.Replica.LastContact(), Ready: in.Node.Replica.Ready(),
		Applied: in.Node.State.Applied(), Lineage: lineageID(in.Node.State.Snapshot()), Apart: in.Difference(),
		Clock: time.Now().UnixMilli(), SlowDisk: in.Node.Replica.SlowDisk(),
	}
}
