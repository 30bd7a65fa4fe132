package kubernetes

import (
	"slices"
	"time"
)

// knocksPerRound keeps the cost from growing with the cluster. In a larger one, the nodes take turns.
const knocksPerRound = 50

// rollCall decides which nodes get the next knocks, and which are silent. It has no clock and does no I/O.
type rollCall struct {
	nodes []*attendance // sorted by name
	turn  int           // the index of the node that had the last turn
}

// findings are what one agent thinks of the nodes. They must not be modified.
type findings struct {
	silent     nodeNames // their instances are late
	distrusted nodeNames // their silence has proved to mean nothing
}

func (f findings) equal(other findings) bool {
	return slices.Equal(f.silent, other.silent) && slices.Equal(f.distrusted, other.distrusted)
}

// nodeNames is a sorted list of Kubernetes nodes.
type nodeNames []string

func (all nodeNames) has(name string) bool {
	_, found := slices.BinarySearch(all, name)
	return found
}

func (all nodeNames) without(others nodeNames) nodeNames {
	return slices.DeleteFunc(slices.Clone(all), others.has)
}

// update replaces the list of nodes by one that is sorted by name. A node with new addresses counts as a new node.
func (c *rollCall) update(peers []peer) {
	if slices.EqualFunc(c.nodes, peers, func(n *attendance, p peer) bool { return n.peer == p }) {
		return
	}

	known := make(map[string]*attendance, len(c.nodes))
	for _, n := range c.nodes {
		known[n.name] = n
	}

	c.nodes = make([]*attendance, len(peers))
	for i, p := range peers {
		n := known[p.name]
		if n == nil || n.addresses != p.addresses {
			n = newAttendance(p)
		}
		n.down = p.down
		c.nodes[i] = n
	}
}

// nextRound returns the nodes to knock at: those that are being followed up, and as many others in turn as fit.
func (c *rollCall) nextRound(now time.Time) []*attendance {
	var round []*attendance
	for _, n := range c.nodes {
		if n.needsFollowUp() {
			round = append(round, n)
		}
	}

	for range c.nodes {
		if len(round) >= knocksPerRound {
			break
		}

		c.turn = (c.turn + 1) % len(c.nodes)
		if n := c.nodes[c.turn]; n.takesTurns(now) {
			round = append(round, n)
		}
	}
	return round
}

// judge draws the conclusions from a round whose outcomes have been noted.
func (c *rollCall) judge(now time.Time) findings {
	blamesItself := c.tooManyAreMissing(now)

	var f findings
	for _, n := range c.nodes {
		if blamesItself && n.isMissing(now) {
			n.standing = excused
		}
		n.judge(now)

		switch {
		case n.standing == silent:
			f.silent = append(f.silent, n.name)
		case n.isDistrusted():
			f.distrusted = append(f.distrusted, n.name)
		}
	}
	return f
}

// tooManyAreMissing reports whether more than a third of the nodes have stopped answering, or more than a third of one
// round. So many rarely fail together, and the fault is more probably at this agent. One node is always allowed.
//
// A node that has been excused still counts. Otherwise an agent that is cut off from 51 nodes would excuse the first 50,
// and then blame the last.
func (c *rollCall) tooManyAreMissing(now time.Time) bool {
	missing, all := 0, 0
	for _, n := range c.nodes {
		switch {
		case n.isMissing(now):
			missing++
			all++
		case n.hasAnsweredLately(now):
			all++
		}
	}
	return missing > max(1, min(all, knocksPerRound)/3)
}
