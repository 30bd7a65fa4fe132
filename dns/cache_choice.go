package dns

import "muster/dns/balance"

// selection describes a response's selectable records when a plain shuffle is not enough: they differ in size, priority
// or weight, or they have glue.
type selection struct {
	balance.Plan
	at       []uint32 // offset of each record, and the end of the last
	smallest int      // size of the smallest record

	// targets holds the glue of each target. targetOf maps a record to its target, and is nil if there is no glue.
	targets  [][]glueRecord
	targetOf []uint32
	shared   bool // some records have the same target
	tail     int  // length of the suffix that all target names share
}

func (resp *packedResponse) record(i uint32) []byte {
	return resp.data[resp.selection.at[i]:resp.selection.at[i+1]]
}

// writeSelection appends to msg[:n] as many records as fit in limit bytes, then their glue. It sets the counts and TC.
func (resp *packedResponse) writeSelection(msg []byte, n, limit int, to *replyParams, p *balance.Picker) int {
	c := resp.selection
	picks := resp.picks(limit-n, to, p)
	first := n
	for _, i := range picks {
		n += copy(msg[n:], resp.record(i))
	}
	addCount(msg[6:], len(picks))
	switch {
	case len(picks) < c.Keep:
		if to.markTC {
			msg[2] |= BitTC
		}
	case c.targetOf != nil:
		return resp.writeGlue(msg, first, n, limit, picks)
	}
	return n
}

// picks selects as many records as fit in space bytes.
func (resp *packedResponse) picks(room int, to *replyParams, p *balance.Picker) []uint32 {
	c := resp.selection
	sizes := c.at
	if c.smallest == int(resp.maxRecord) {
		sizes = nil // all have the same size
	}
	return p.Pick(&c.Plan, min(c.Keep, room/c.smallest), to.seed, sizes, room)
}
