package kubernetes

import (
	"errors"
	"time"

	"muster/catalog"
	"muster/catalog/state"
)

// role is the part that an agent has in the copy of a cluster. It follows from the lease and the agent's news alone.
//
//	standby --> candidate or messenger --(its write of the lease wins)--> holder --(another's wins)--> standby
type role int

const (
	// A standby leaves the lease alone.
	standby role = iota
	// A candidate follows the cluster, and takes a lease that has lapsed.
	candidate
	// A messenger takes the first lease although it cannot list the cluster. Otherwise no agent would learn of its error.
	messenger
	// The holder is named in the lease. It renews that, and writes the instances.
	holder
)

// roleOf returns the role of the agent on a node.
func (l *lease) roleOf(node string, news news, snap *state.Snapshot, now time.Time) role {
	switch {
	case catalog.EqualFold(l.Agent, node):
		return holder
	case l.lapse(snap, now) == "":
		return standby
	case !canWrite(snap, node): // it would lose the lease again at once
		return standby
	case news.live && news.err == nil:
		return candidate
	case l.stored == nil && news.firstListFails():
		return messenger
	}
	return standby
}

func (n news) firstListFails() bool { return !n.complete && !errors.Is(n.err, errConnecting) }
