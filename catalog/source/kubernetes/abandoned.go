package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// Normally the writer ends a silence. But suppose that it marks a node's pods as late and then dies, while the API server
// is down. No agent can take over, and the pods would stay out of DNS although their node has long been back. So any agent
// of the cluster ends a silence that has been stored for longer than a working writer would keep it.

// abandonedOutput replaces the output of such a check. The next writer restores the usual one.
const abandonedOutput = "Ready when Kubernetes was last read"

// silenceWatch remembers since when the catalog has had each late check.
type silenceWatch struct {
	scanned time.Time
	since   map[checkVersion]time.Time
}

type checkVersion struct {
	id    string
	index uint64
}

// overdue returns the checks that have been late for graceTime. It looks only once in each scanInterval.
func (w *silenceWatch) overdue(snap *state.Snapshot, cluster string, now time.Time) (overdue []*catalog.Check) {
	if now.Sub(w.scanned) < scanInterval {
		return nil
	}

	since := map[checkVersion]time.Time{}
	for _, c := range checksOfSilentNodes(snap, cluster) {
		version := checkVersion{c.ID, c.ModifyIndex}
		first, known := w.since[version]
		if !known {
			first = now
		}

		since[version] = first
		if now.Sub(first) >= graceTime {
			overdue = append(overdue, c)
		}
	}

	w.scanned = now
	w.since = since
	return overdue
}

func checksOfSilentNodes(snap *state.Snapshot, cluster string) (late []*catalog.Check) {
	for _, c := range snap.ChecksOn(nodeName(cluster)) {
		if c.LateCause == catalog.SilentNode {
			late = append(late, c)
		}
	}
	return late
}

// endAbandonedSilences does nothing while an agent keeps the rows current.
func (s *Source) endAbandonedSilences(ctx context.Context, snap *state.Snapshot, l *lease, now time.Time) {
	if l.stored == nil || l.lapse(snap, now) == "" {
		return
	}

	if err := s.endSilences(ctx, l, s.silences.overdue(snap, s.settings.Cluster, now)); err != nil {
		s.handle.Logger.Warn("cannot return the pods of a silent node to DNS", "error", err)
	}
}

// endSilencesAtStop runs when the holder stops, because no other agent may follow. One that does marks the pods again at once.
func (s *Source) endSilencesAtStop(ended context.Context, l *lease) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ended), releaseTimeout)
	defer cancel()

	if err := s.endSilences(ctx, l, checksOfSilentNodes(s.agent.Snapshot(), s.settings.Cluster)); err != nil {
		s.handle.Logger.Warn("cannot return the pods of a silent node to DNS", "error", err)
	}
}

// endSilences makes late checks sound, unless they or the lease have changed since they were read.
func (s *Source) endSilences(ctx context.Context, l *lease, late []*catalog.Check) error {
	for part := range slices.Chunk(late, command.MaxTxnOps-1) {
		ops := []command.TxnOp{l.fence()}
		for _, c := range part {
			sound := *c
			sound.Condition = ""
			sound.LateCause = ""
			sound.Output = abandonedOutput
			ops = append(ops, command.TxnOp{Check: &command.TxnCheck{Verb: "cas", Check: sound}})
		}

		if err := s.commit(ctx, ops); err != nil {
			return fmt.Errorf("write their checks: %w", err)
		}
	}
	return nil
}
