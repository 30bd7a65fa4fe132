package enroll

import (
	"fmt"
	"os"

	"muster/cmd/internal/image"
	"muster/consensus/enroll"
)

// errOtherCluster refuses an invitation from another cluster. This host cannot tell which of the two has the data that
// matters, so the advice is the same on both sides, and deletes nothing.
func (h *host) errOtherCluster() error {
	return fmt.Errorf("the invitation is from another cluster than this host's, and nothing was changed. Keep %s.\n"+
		"`muster init` on a rebuilt server founds a second cluster. `%smuster members` on each side shows which one has your hosts.\n"+
		"See \"A rebuilt server has founded a second cluster\" in fix/runbook.md", h.data.Name(), image.Sudo(os.Getenv))
}

// errUnknownCA is for an invitation that no server has shown to be from another cluster.
func (h *host) errUnknownCA(t enroll.Ticket, node string) error {
	return fmt.Errorf("nothing was changed: this host does not know the invitation's CA, so it may be from another cluster. Keep %s. "+
		"To enroll this host again, run `muster invite create -role %s -node %s` in its own cluster", h.data.Name(), t.Role, node)
}
