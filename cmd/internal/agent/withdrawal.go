package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/consensus/leader"
)

// withdrawalFile records why a server has withdrawn. Without it, a restarted server would answer, vote and lead until
// the next comparison, and a leader's snapshot could replace its data. It is in the raft directory, so that deleting
// the raft data also deletes it.
const withdrawalFile = "raft/withdrawn"

// newComparison makes what compares this server's data with that of the others.
func (a *Agent) newComparison() *leader.Comparison {
	return &leader.Comparison{
		Node: a.id, State: a.state, Servers: a.replica.Servers, LeaderWatch: a.replica.LeaderWatch,
		Ask: a.forwarder.Digest, Name: a.nameOf, Withdraw: a.withdraw, Logger: a.logs.With("component", "raft"),
	}
}

// Withdraw takes this server out of the cluster and keeps its data. It returns false if the server is configured to
// alert only.
func (a *Agent) withdraw(cause error) bool {
	if !a.config().WithdrawIfDataDiffers {
		return false
	}
	a.saveWithdrawal(cause)
	a.quarantine(cause.Error())
	return true
}

// SaveWithdrawal makes a withdrawal survive a restart. The first cause is kept.
func (a *Agent) saveWithdrawal(cause error) {
	path := under(a.config().DataDir, withdrawalFile)
	if _, err := os.Stat(path); path == "" || err == nil {
		return
	}
	if err := atomicfile.Replace(path, []byte(cause.Error()+"\n")); err != nil {
		a.logs.Error("withdrawal not saved: after a restart this server takes part until it has compared its data again", "error", err)
	}
}

func (a *Agent) quarantine(cause string) {
	a.replica.Quarantine(fmt.Errorf("this server has withdrawn: %s", cause))
	a.logs.Error("this server withdraws: it answers no DNS and feeds no clients, and keeps its data", "cause", cause, "remedy", leader.DifferenceRemedy)
}

// Resume restores a withdrawal after a restart, unless the server is now configured to alert only. Call it before raft
// starts.
func (a *Agent) resumeWithdrawal() error {
	path := under(a.config().DataDir, withdrawalFile)
	text, err := os.ReadFile(path)
	cause := strings.TrimSpace(string(text))
	switch {
	case path == "" || errors.Is(err, fs.ErrNotExist):
		return nil
	case !a.config().WithdrawIfDataDiffers:
		return endWithdrawal(path, "withdraw_if_data_differs is off", a.logs.Logger)
	case err != nil:
		cause = fmt.Sprintf("its data differs from that of the others (%v)", err)
	}
	a.quarantine(cause)
	return nil
}

// EndWithdrawalForRecovery ends a withdrawal if an operator has chosen this server's data by writing a peers.json. Call
// it before the replica is built, which renames that file.
func endWithdrawalForRecovery(dataDir string, log *slog.Logger) error {
	path := under(dataDir, withdrawalFile)
	for _, needed := range []string{path, under(dataDir, "raft/peers.json")} {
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
func (a *Agent) withdrawn() bool { return a.replica != nil && a.replica.Quarantined() != nil }

// sidelined reports whether this server has withdrawn, or was superseded by a recovery. Other agents must not use it.
func (a *Agent) sidelined() bool { return a.withdrawn() || a.replica != nil && a.replica.Superseded() }

// Unfit returns why this agent should get no traffic even though it has a catalog, or nil.
func (a *Agent) unfit() error {
	if a.sidelined() || a.outsider.Load() {
		return errors.New("this server has withdrawn, because its data differs from that of the others: run `muster doctor` on it")
	}
	return a.lockedOut()
}

// CanAnswerDNS reports whether this agent has a catalog, and no sign that it differs from the cluster's.
func (a *Agent) answersDNS() bool { return a.ready() && !a.outsider.Load() && !a.sidelined() }

// Difference describes how this server's data differs from that of the other servers. It is "" if the data is the same,
// and on clients.
func (a *Agent) difference() string {
	if a.comparison == nil {
		return ""
	}
	if cause := a.replica.Quarantined(); cause != nil {
		return cause.Error()
	}
	return a.comparison.Difference()
}

// differenceStats reports differences found in this server's data and in this agent's copies of catalogs.
func (a *Agent) differenceStats() map[string]string {
	out := map[string]string{}
	if a.replica != nil {
		out["withdrawn"] = strconv.FormatBool(a.withdrawn())
		if how := a.difference(); how != "" {
			out["server"] = how
		}
	}
	var count uint64
	var last time.Time
	for i, dc := range a.datacenters() {
		v := a.view
		if i > 0 {
			v, _ = a.abroad.view(dc)
		}
		if v == nil {
			continue
		}
		s := v.Status()
		if count += s.Differences; s.LastDifference.After(last) {
			last = s.LastDifference
			out["last_copy"], out["last_copy_age"] = dc, time.Since(last).Round(time.Second).String()
		}
		if s.Difference != nil {
			out["copy"] = fmt.Sprintf("%s: %v", dc, s.Difference)
		}
	}
	out["copies"] = strconv.FormatUint(count, 10)
	return out
}
