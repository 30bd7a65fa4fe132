package model

import "time"

// mayBeOutOfReach reports whether a host has just got its power back. It may have been silent too briefly for the leader
// to fail it, and long enough for another agent to notice. In bad weather any host may be missing anyway.
func (n *node) mayBeOutOfReach() bool { return time.Now().Before(n.inReachFrom) }

func (w *World) anyPrefersReachable() bool {
	for _, h := range w.hosts {
		if h.PreferReachable {
			return true
		}
	}
	return false
}
