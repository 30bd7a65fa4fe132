package local

// copyState says how far the syncer trusts its copy of the catalog. It decides which rows a pass writes although the copy
// shows them already. Each state writes all that the one before it writes.
type copyState int

const (
	// copyTrusted writes only the rows that differ.
	copyTrusted copyState = iota
	// copyOfAnyAge writes the results of all checks. It is the state at the start: a check that is critical in a saved
	// copy may still pass on the servers.
	copyOfAnyAge
	// copyOutdated writes all rows, because the servers lack one that the copy has.
	copyOutdated
)

// nodeState says whether the servers are known to have the node's row as its agent wants it.
type nodeState int

const (
	// nodeInDoubt writes the node before the next instance. The leader creates a removed node again without meta and
	// locality, so holds that select by those would miss its instances.
	nodeInDoubt nodeState = iota
	nodeSent
)

// doubt is what the syncer suspects of its copy. Its methods are all the events that change it.
type doubt struct {
	rows copyState // for the next pass
	node nodeState
}

func doubtAtStart() doubt { return doubt{rows: copyOfAnyAge, node: nodeInDoubt} }

// passBegins hands the state of the rows to a pass, which resolves it.
func (d *doubt) passBegins() copyState {
	taken := d.rows
	d.rows = copyTrusted
	if taken == copyOutdated {
		d.node = nodeInDoubt
	}
	return taken
}

// passFailed takes the state back. The servers may remove the node while the agent cannot reach them.
func (d *doubt) passFailed(taken copyState) {
	d.rows = max(d.rows, taken)
	d.node = nodeInDoubt
}

// rowVanished records that the servers did not find a row of the copy.
func (d *doubt) rowVanished() { d.rows = copyOutdated }

// nodeAnswered records that the servers have stored or denied the node's row.
func (d *doubt) nodeAnswered() { d.node = nodeSent }
