package dns

import (
	"bytes"
	"cmp"
	"math"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
)

// maxPatched is the number of changed instances up to which a response is patched and not rebuilt.
const maxPatched = 64

// patchInfo maps a response's records to instances. It is set only if each record depends on a single instance.
type patchInfo struct {
	service string            // empty if the response cannot be patched
	order   []ringPosition    // one per selectable record
	sample  []catalog.Touched // a few of the instances
}

// ringPosition is the sort key of a selectable record; see [balance.NewPlan].
type ringPosition struct {
	priority int
	position uint64
}

func (a ringPosition) compare(b ringPosition) int {
	return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.position, b.position))
}

// patchable reports whether an answer has one record per instance, or no records, and no limit other than the message
// size.
func (c *Cache) patchable(q *simpleQuery, a *Answer, seen *Dependencies) bool {
	switch {
	case seen.Sample == nil, seen.Coupled, c.set.cfg.ARecordLimit > 0, c.limited():
		return false
	case q.qtype != dns.TypeA && q.qtype != dns.TypeAAAA && q.qtype != dns.TypeSRV:
		return false
	case len(seen.Draws) == 0:
		return len(a.Answer) == 0
	}
	return len(seen.Draws) == 1
}

// patch updates a large response after a few instances have changed. It returns nil if the response must be rebuilt.
//
// The resolver sees only the changed instances and one unchanged instance, the witness. If the witness's record or the
// fixed part of the response differs, the change affects more than single instances.
func (c *Cache) patch(l *largeAnswer, q *simpleQuery) *packedResponse {
	old, snap := l.resp, c.view.Snapshot
	if old == nil || old.patch.service == "" || snap.Version() < l.version {
		return nil
	}
	names, ok := snap.ChangedInstances(old.patch.service, l.version, maxPatched)
	if !ok {
		return nil
	}
	var entries []catalog.Entry
	look := func(n catalog.Touched) bool {
		i := snap.Instance(n.Node, n.ServiceID)
		if i == nil || !catalog.EqualFold(i.Name, old.patch.service) {
			return false
		}
		entries = append(entries, snap.EntryOf(i))
		return true
	}
	changed := make(map[uint64]bool, len(names))
	for _, n := range names {
		changed[balance.Position(n.Node, n.ServiceID)] = true
		look(n)
	}
	witness := uint64(0)
	for _, n := range old.patch.sample {
		if at := balance.Position(n.Node, n.ServiceID); witness == 0 && !changed[at] && look(n) {
			witness = at
		}
	}
	if witness == 0 {
		return nil
	}
	part := c.compileSubset(q, Subset{Service: old.patch.service, Entries: entries})
	if part == nil || part.patch.service == "" || part.fixed != old.fixed || part.opt != old.opt || part.serial != old.serial ||
		!bytes.Equal(part.data[:part.text], old.data[:old.text]) {
		return nil
	}
	if len(old.patch.order) == 0 && len(part.patch.order) == 0 { // no instance has a record of this type
		resp := *old
		resp.watches = part.watches
		return &resp
	}
	return old.merge(part, changed, witness)
}

// merge returns a copy of the response in which the records of the changed instances come from part.
func (resp *packedResponse) merge(part *packedResponse, changed map[uint64]bool, witness uint64) *packedResponse {
	if len(resp.patch.order) == 0 || len(part.patch.order) == 0 {
		return nil
	}
	next := *resp
	next.watches, next.selection, next.maxRecord = part.watches, nil, 0
	next.data = append(make([]byte, 0, len(resp.data)+len(part.data)-int(part.text)), resp.data[:resp.text]...)
	next.patch.order = make([]ringPosition, 0, len(resp.patch.order)+len(part.patch.order))
	c := &selection{at: make([]uint32, 0, cap(next.patch.order)+1), smallest: math.MaxInt}
	add := func(record []byte, at ringPosition) {
		if n := len(next.patch.order); n > 0 && next.patch.order[n-1].priority != at.priority {
			c.Ends = append(c.Ends, uint32(n))
		}
		next.patch.order, c.at = append(next.patch.order, at), append(c.at, uint32(len(next.data)))
		next.data = append(next.data, record...)
		next.maxRecord, c.smallest = max(next.maxRecord, uint16(len(record))), min(c.smallest, len(record))
	}
	reached := part.endpoints(witness)
	var room [MaxName + 2]byte
	k, known := 0, false
	for i, at := range resp.patch.order {
		for ; k < len(part.patch.order) && part.patch.order[k].compare(at) < 0; k++ {
			if part.patch.order[k].position != witness {
				add(part.recordAt(k), part.patch.order[k])
			}
		}
		if changed[at.position] {
			continue
		}
		record := resp.recordAt(i)
		if at.position == witness {
			if known = k < len(part.patch.order) && part.patch.order[k] == at && bytes.Equal(part.recordAt(k), record); !known {
				return nil
			}
		}
		if reached[string(endpointIn(record, room[:]))] {
			return nil // two instances share a record
		}
		add(record, at)
	}
	for ; k < len(part.patch.order); k++ {
		if part.patch.order[k].position != witness {
			add(part.recordAt(k), part.patch.order[k])
		}
	}
	n := len(next.patch.order)
	if !known || n < 2 {
		return nil
	}
	c.at, c.Ends, c.Keep = append(c.at, uint32(len(next.data))), append(c.Ends, uint32(n)), n
	next.keep, next.maxSize = uint32(n), uint16(min(len(next.data), math.MaxUint16))
	if len(c.Ends) > 1 || c.smallest < int(next.maxRecord) {
		next.selection = c
	}
	next.computeSize()
	return &next
}

// recordAt returns selectable record i of a response without glue.
func (resp *packedResponse) recordAt(i int) []byte {
	if resp.selection != nil {
		return resp.record(uint32(i))
	}
	return resp.data[int(resp.text)+i*int(resp.maxRecord):][:resp.maxRecord]
}

// endpoints returns the endpoints of all selectable records except the witness's.
func (resp *packedResponse) endpoints(witness uint64) map[string]bool {
	out := map[string]bool{}
	var room [MaxName + 2]byte
	for i, at := range resp.patch.order {
		if at.position != witness {
			out[string(endpointIn(resp.recordAt(i), room[:]))] = true
		}
	}
	return out
}

// endpointIn returns what identifies an A, AAAA or SRV record within its set: the address, or the port and the
// lower-case target.
func endpointIn(record, room []byte) []byte {
	data, _, _ := SkipName(record, 0)
	isSRV := record[data+1] == byte(dns.TypeSRV)
	if data += RecordFixed; isSRV {
		data += 4
	}
	foldInto(room, record[data:])
	return room[:len(record)-data]
}
