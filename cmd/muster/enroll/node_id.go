package enroll

import (
	"errors"
	"io/fs"

	"muster/consensus/enroll"
)

// dropForeignNodeID deletes a node ID that other hosts may have too. The agent then draws a new one when it starts.
//
// An agent draws its ID at its first start, even if it has no cluster. If that happens while a machine image is built,
// all hosts from the image have the same ID, and gossip admits only the first of them.
func (h *host) dropForeignNodeID(joined enroll.Cluster) error {
	if h.copied == "" && h.mustKeepNodeID(joined) {
		return nil
	}

	for _, name := range []string{"node-id", "node-id.copy"} {
		if err := h.data.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return withSudoHint(err)
		}
	}
	return nil
}

// mustKeepNodeID reports whether a cluster may already know this host by its ID.
func (h *host) mustKeepNodeID(joined enroll.Cluster) bool {
	if _, done := h.done(); done || h.hasState() {
		return true
	}
	if joined.Step != enroll.Secured { // the cluster enrolls in place, and this may be a member that has lost its catalog
		return true
	}

	// Only muster's agent writes the copy, so an ID without one is Consul's or an operator's. Only Consul writes serf.
	return !h.data.has("node-id.copy") || h.data.has("serf")
}
