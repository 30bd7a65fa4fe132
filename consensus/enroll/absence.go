package enroll

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/health"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/clock"
	"muster/consensus/gossip"
)

const (
	// lookInterval separates two looks at the hosts. A look adds only that much to an absence, however late it is. So
	// a frozen leader and a jump of the clock revoke nobody.
	lookInterval = time.Second
	// maxHostsAtOnce limits the hosts in one log entry.
	maxHostsAtOnce = 200
	// firstRowDeletion is how long a new leader deletes no row. All servers may have booted with a clock that is ahead.
	firstRowDeletion = time.Hour
)

// AbsenceWatch revokes short-lived hosts that stay away and deletes the rows of long revoked clients, while this server
// leads. All exported fields are required.
//
// It keeps the absences only in memory. Each term starts them at zero, so time without a leader never counts.
type AbsenceWatch struct {
	Raft     Raft
	Snapshot func() *state.Snapshot
	Members  func() ([]gossip.Member, <-chan struct{})
	// Now is [clock.Common.Now]. No row is deleted without agreement on the time.
	Now    func() (now time.Time, agreed bool)
	Logger *slog.Logger

	absent   map[string]time.Duration // by key
	outlived map[string]time.Duration // by key: how long others have reported since a client fell silent
	cutOff   time.Duration            // how long nearly all clients have been silent

	date      time.Time // the common time at the last look that had one, without a monotonic part
	dateRead  time.Time // when that was
	keepUntil time.Time // no row is deleted before, by the monotonic clock
}

// Run works for one term, until ctx ends.
func (w AbsenceWatch) Run(ctx context.Context) {
	w.keepUntil = time.Now().Add(firstRowDeletion)

	failures := throttle.Log{Interval: time.Minute}
	for wait.Sleep(ctx, lookInterval) == nil {
		if err := w.look(ctx); err != nil && ctx.Err() == nil && failures.Allow() {
			w.Logger.Warn("cannot revoke or forget short-lived hosts, trying again", "error", err)
		}
	}
}

// look counts the absences once, and commits what is due.
func (w *AbsenceWatch) look(ctx context.Context) error {
	snap := w.Snapshot()
	now, agreed := w.Now()
	now = now.UTC().Truncate(time.Second)
	mayDelete := agreed && w.isSteady(now)

	var away, end, forget, kept []*enrolment.Host
	for _, h := range snap.Hosts() {
		switch {
		case !h.Marked:
		case !h.Revoked:
			if h.ShortLived() && !lives(snap, h.Node) {
				away = append(away, h)
			}
		case h.Ended.IsZero(): // by an operator, or by a successor
			end = append(end, h)
		case !mayDelete, now.Sub(wait.Later(h.Ended, h.Enrolled)) <= enrolment.KeepEnded:
		case h.ShortLived():
			forget = append(forget, h)
		default:
			kept = append(kept, h)
		}
	}
	if over := len(kept) - enrolment.MaxEnded; over > 0 {
		slices.SortFunc(kept, func(a, b *enrolment.Host) int { return a.Ended.Compare(b.Ended) })
		forget = append(forget, kept[:over]...)
	}
	// One entry for each look, because a host may return while the entry is committed.
	if end = append(end, w.count(snap, away)...); len(end) > 0 {
		if err := w.end(ctx, snap, end[:min(len(end), maxHostsAtOnce)], now); err != nil {
			return err
		}
	}
	for hosts := range slices.Chunk(forget, maxHostsAtOnce) {
		if _, err := w.Raft.Apply(ctx, &command.ChangeEnrolment{ForgetHosts: keysOf(hosts)}); err != nil {
			return err
		}
	}
	return nil
}

// isSteady notes the common time, and reports whether its last jump is long enough ago to delete rows.
//
// The server port accepts a certificate without a row on its first day; see [Issuer.CheckClient]. Say that all clocks
// jump a month ahead for a minute, or that a host is revoked while they are all a month behind. Its row then looks old,
// although its certificate is new. Without the row, the revoked host would get in again.
func (w *AbsenceWatch) isSteady(date time.Time) bool {
	now := time.Now()
	jump := date.Sub(w.date) - now.Sub(w.dateRead)
	if !w.date.IsZero() && jump.Abs() > clock.Tolerance {
		w.keepUntil = now.Add(day)
	}

	w.date = date
	w.dateRead = now
	return !now.Before(w.keepUntil)
}

func keysOf(hosts []*enrolment.Host) []string {
	keys := make([]string, len(hosts))
	for i, h := range hosts {
		keys[i] = h.Key
	}
	return keys
}

// lives reports whether the catalog has a node whose agent the leader has not found dead.
func lives(snap *state.Snapshot, node string) bool {
	agent := snap.Check(node, catalog.SerfHealth)
	return agent != nil && health.NodeCondition(agent) != health.Dead
}

// count adds one look to the absences of the hosts that the catalog misses, and returns those whose time is over. A host
// starts again at zero if gossip sees it, or if its silence may be the servers' fault. The time of one that has died
// alone only stands still then, or a pool whose last two runners often end together would keep its dead.
func (w *AbsenceWatch) count(snap *state.Snapshot, away []*enrolment.Host) (due []*enrolment.Host) {
	before := w.absent
	w.absent = map[string]time.Duration{}
	if len(away) == 0 {
		w.cutOff = 0
		w.outlived = nil
		return nil
	}

	members, _ := w.Members()
	status := map[string]gossip.Status{}
	for _, m := range members {
		status[catalog.Fold(m.Name)] = m.Status
	}
	cutOff := w.isCutOff(snap, status)
	for _, h := range away {
		is := status[catalog.Fold(h.Node)]
		if is == gossip.Alive || is == gossip.Leaving {
			continue
		}
		if cutOff && is != gossip.Left {
			if w.outlived[h.Key] >= outlivedAfter {
				w.absent[h.Key] = before[h.Key]
			}
			continue
		}

		// The first look finds an absence that may have just begun, so it counts as nothing.
		if w.absent[h.Key] = before[h.Key] + lookInterval; before[h.Key] >= h.RevokeAfter {
			due = append(due, h)
		}
	}
	return due
}

// end revokes hosts. It removes their nodes in the same log entry, so that their names are free at once.
func (w *AbsenceWatch) end(ctx context.Context, snap *state.Snapshot, hosts []*enrolment.Host, now time.Time) error {
	end := &command.EndHosts{Keys: keysOf(hosts), At: now}
	batch := &command.Batch{Commands: []command.Command{&command.ChangeEnrolment{EndHosts: end}}}
	hosts = slices.DeleteFunc(hosts, func(h *enrolment.Host) bool { return h.Revoked })
	for _, h := range hosts {
		if snap.Check(h.Node, catalog.SerfHealth) != nil { // a node without an agent is not the host's
			batch.Commands = append(batch.Commands, &command.Deregister{Node: h.Node})
		}
	}
	res, err := w.Raft.Apply(ctx, batch)
	for _, part := range res.Batch {
		err = errors.Join(err, part.Err)
	}
	if err != nil {
		return err
	}
	for _, h := range hosts {
		w.Logger.Info("short-lived host revoked", "node", h.Node, "gone_for", h.RevokeAfter)
	}
	return nil
}
