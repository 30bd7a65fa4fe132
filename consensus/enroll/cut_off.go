package enroll

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// Servers that lose their network see nearly all clients fall silent together, and must revoke none of them. But a pool
// of CI runners also has far more dead hosts than live ones. Those have died one by one, so they count for nothing
// here.

const (
	// minCutOff is the least number of silent clients that can mean that the servers are cut off.
	minCutOff = 2
	// maxCutOff is how long the servers count as cut off. After that, the clients count as really gone.
	maxCutOff = day
	// outlivedAfter is how long others must go on reporting to show that a host has died alone. The leader needs some
	// seconds to find all victims of one outage.
	outlivedAfter = 15 * time.Second
	// minCrowd is the least number of silent clients that are still nine in ten beside a newcomer.
	minCrowd = 9
)

// isCutOff counts one look, and reports whether the servers have probably lost their network: nine in ten enrolled
// clients are silent. It leaves out those that have left, or have died alone.
func (w *AbsenceWatch) isCutOff(snap *state.Snapshot, status map[string]gossip.Status) bool {
	clients := enrolledClients(snap)
	replaced := replacedOneByOne(snap, clients)
	before := w.outlived
	w.outlived = map[string]time.Duration{}

	var live, silent int
	for _, h := range clients {
		left := status[catalog.Fold(h.Node)] == gossip.Left
		switch {
		case !left && lives(snap, h.Node):
			live++
		case left, replaced[h.Key], before[h.Key] >= outlivedAfter:
			w.outlived[h.Key] = outlivedAfter
		default:
			w.outlived[h.Key] = before[h.Key]
			silent++
		}
	}

	if silent >= minCutOff && silent >= minCrowd*live {
		w.cutOff += lookInterval
		if w.cutOff == enrolment.MinRevokeAfter {
			w.Logger.Warn("nearly all clients are silent, so the servers may be cut off; no silent host is revoked for now",
				"silent", silent, "at_most", maxCutOff)
		}
		return w.cutOff <= maxCutOff
	}

	w.cutOff = 0
	if live > 0 {
		for key := range w.outlived {
			w.outlived[key] += lookInterval
		}
	}
	return false
}

func enrolledClients(snap *state.Snapshot) (clients []*enrolment.Host) {
	for _, h := range snap.Hosts() {
		discarded := !h.ShortLived() && snap.Node(h.Node) == nil // long ago, and nobody has revoked it
		if h.Role == enrolment.Client && !h.Revoked && !discarded {
			clients = append(clients, h)
		}
	}
	return clients
}

// replacedOneByOne returns the keys of the dead clients after which another has joined, unless a crowd has died before
// that one came. It reads the order from raft indexes, so a new leader knows it too.
func replacedOneByOne(snap *state.Snapshot, clients []*enrolment.Host) map[string]bool {
	var arrivals []uint64
	deaths := map[string]uint64{}
	for _, h := range clients {
		agent := snap.Check(h.Node, catalog.SerfHealth)
		if agent == nil {
			continue
		}

		arrivals = append(arrivals, agent.CreateIndex)
		if !lives(snap, h.Node) {
			deaths[h.Key] = agent.ModifyIndex
		}
	}
	slices.Sort(arrivals)

	diedBefore := map[int][]string{} // by the position of the next arrival
	for key, index := range deaths {
		next, _ := slices.BinarySearch(arrivals, index+1)
		diedBefore[next] = append(diedBefore[next], key)
	}

	replaced := map[string]bool{}
	for next, keys := range diedBefore {
		for _, key := range keys {
			replaced[key] = next < len(arrivals) && len(keys) < minCrowd
		}
	}
	return replaced
}
