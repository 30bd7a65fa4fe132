package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"muster/catalog/pkg/atomicfile"
)

// Withdrawal is the state of a server whose answers would differ from the cluster's. The server answers no DNS and is
// not ready. It keeps its data, and stale reads still work, so that an operator can export it.
type Withdrawal struct {
	Reason Reason
	Cause  error
}

func (w *Withdrawal) Error() string { return w.Cause.Error() }

func (w *Withdrawal) Unwrap() error { return w.Cause }

// Reason says why a server has withdrawn. It decides what raft still does, and how the withdrawal ends.
type Reason int

const (
	// Foreign means that the other servers do not count this one as theirs: most have another lineage, or they have revoked
	// its host. Raft keeps running, but writes and fresh reads fail.
	Foreign Reason = iota + 1
	// LeftBehind means that the cluster was recovered or restored without this server, and has a leader. The server starts
	// no election, or lost servers that return together would elect a second leader. A leader of its own lineage ends this.
	LeftBehind
	// Diverged means that this server has applied entries that differ from the cluster's. Raft stops, also after a restart.
	// Only an operator ends this.
	Diverged
)

// DivergenceRemedy is the advice that a server logs if its data differs from that of the others.
const DivergenceRemedy = "it may hold acknowledged writes that the others lack: run `muster doctor` here before you remove any data"

var leftBehind = &Withdrawal{LeftBehind, errors.New("this server does not stand for election: the cluster was recovered or restored without it, and has a leader")}

// Withdrawal returns why this server has withdrawn, or nil. Of several reasons it returns the gravest. It does not allocate
// while there is none.
func (r *Replica) Withdrawal() *Withdrawal {
	if w, diverged := r.Err().(*Withdrawal); diverged {
		return w
	}
	if r.votes.leftBehind.Load() && r.Leader() == "" {
		return leftBehind
	}
	return r.foreign.Load()
}

// Diverged returns the withdrawal if its reason is [Diverged], and nil otherwise.
func (r *Replica) Diverged() error {
	if w, diverged := r.Err().(*Withdrawal); diverged {
		return w
	}
	return nil
}

// Withdraw takes this server out of the cluster. The reason says until when. [Foreign] lasts until the replica is closed.
func (r *Replica) Withdraw(reason Reason, cause error) {
	switch reason {
	case Foreign:
		r.foreign.Store(&Withdrawal{Foreign, cause})
	case LeftBehind:
		r.votes.leftBehind.Store(true)
		r.log.Warn(leftBehind.Error(), "reason", cause)
	case Diverged:
		r.divergeOnce.Do(func() {
			r.fail(&Withdrawal{Diverged, fmt.Errorf("this server has withdrawn: %w", cause)})
			r.saveDivergence(cause)
			r.log.Error("this server withdraws: it answers no DNS and feeds no clients, and keeps its data", "cause", cause, "remedy", DivergenceRemedy)
		})
	}
}

// WithdrawUntil withdraws this server as [Foreign] until end is called. It neither replaces nor ends a call of Withdraw.
func (r *Replica) WithdrawUntil(cause error) (end func()) {
	w := &Withdrawal{Foreign, cause}
	r.foreign.CompareAndSwap(nil, w)
	return func() { r.foreign.CompareAndSwap(w, nil) }
}

// divergenceFile, in Dir, records why a server has diverged. Without it, a restarted server would answer, vote and lead
// until the next comparison, and a leader's snapshot could replace its data. Deleting the raft data also deletes it.
const divergenceFile = "withdrawn"

// saveDivergence makes the withdrawal survive a restart. The first cause is kept.
func (r *Replica) saveDivergence(cause error) {
	path := filepath.Join(r.cfg.Dir, divergenceFile)
	if _, err := os.Stat(path); r.cfg.Dir == "" || err == nil {
		return
	}
	if err := atomicfile.Replace(path, []byte(cause.Error()+"\n")); err != nil {
		r.log.Error("withdrawal not saved: after a restart this server takes part until it has compared its data again", "error", err)
	}
}

// resumeDivergence withdraws this server again after a restart.
func (r *Replica) resumeDivergence() {
	if r.cfg.Dir == "" {
		return
	}
	switch text, err := os.ReadFile(filepath.Join(r.cfg.Dir, divergenceFile)); {
	case err == nil:
		r.Withdraw(Diverged, errors.New(strings.TrimSpace(string(text))))
	case !errors.Is(err, fs.ErrNotExist):
		r.Withdraw(Diverged, fmt.Errorf("its data differs from that of the others (%w)", err))
	}
}

// forgetDivergence ends a saved withdrawal, because an operator has chosen this server's data.
func forgetDivergence(cfg Config, why string) error {
	path := filepath.Join(cfg.Dir, divergenceFile)
	if _, err := os.Stat(path); cfg.Dir == "" || err != nil { // the reader of the file reports any other error
		return nil
	}
	cfg.Logger.Warn("this server had withdrawn and takes part again", "why", why)
	return atomicfile.Remove(path)
}
