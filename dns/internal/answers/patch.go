package answers

import (
	"bytes"
	"cmp"
	"math"

	"github.com/miekg/dns"

	"muster/catalog/state"
	"muster/dns/balance"
	"muster/dns/internal/wire"
)

// patchInfo maps a response's records to instances. It is set only if each record depends on a single instance.
type patchInfo struct {
	Service string         // empty if the response cannot be patched
	order   []ringPosition // one per selectable record
	Sample  []state.RowRef // a few of the instances

	// Weights covers those of the instances, and also of the ones that patches have removed.
	Weights balance.Weights

	// Generation and Version are those of the snapshot that the records are from.
	Generation state.Generation
	Version    uint64
}

// ringPosition is the sort key of a selectable record; see [balance.NewPlan].
type ringPosition struct {
	priority int
	position uint64
}

func (a ringPosition) compare(b ringPosition) int {
	return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.position, b.position))
}

// Merge returns a copy of the response in which the records of the changed instances come from part. It returns nil
// if more has changed. The witness is an unchanged instance that both have.
func (resp *Response) Merge(part *Response, changed map[uint64]bool, witness uint64) *Response {
	if part == nil || part.Patch.Service == "" || part.fixed != resp.fixed || part.errors != resp.errors || part.serial != resp.serial ||
		!bytes.Equal(part.data[:part.text], resp.data[:resp.text]) {
		return nil
	}
	if len(resp.Patch.order) == 0 && len(part.Patch.order) == 0 { // no instance has a record of this type
		same := *resp
		same.takeDate(part)
		return &same
	}
	if len(resp.Patch.order) == 0 || len(part.Patch.order) == 0 {
		return nil
	}

	weights := resp.Patch.Weights.Union(part.Patch.Weights)
	if weights.MayBeLight() { // the changed instances may be light, or make others light
		return nil
	}

	next := *resp
	next.Patch.Weights = weights
	next.takeDate(part)
	next.selection = nil
	next.maxRecord = 0
	next.data = append(make([]byte, 0, len(resp.data)+len(part.data)-int(part.text)), resp.data[:resp.text]...)
	next.Patch.order = make([]ringPosition, 0, len(resp.Patch.order)+len(part.Patch.order))
	c := &selection{at: make([]uint32, 0, cap(next.Patch.order)+1), smallest: math.MaxInt}
	add := func(record []byte, at ringPosition) {
		if n := len(next.Patch.order); n > 0 && next.Patch.order[n-1].priority != at.priority {
			c.Ends = append(c.Ends, uint32(n))
		}
		next.Patch.order, c.at = append(next.Patch.order, at), append(c.at, uint32(len(next.data)))
		next.data = append(next.data, record...)
		next.maxRecord, c.smallest = max(next.maxRecord, uint16(len(record))), min(c.smallest, len(record))
	}
	reached := part.endpoints(witness)
	var space [wire.MaxName + 2]byte
	k, known := 0, false
	for i, at := range resp.Patch.order {
		for ; k < len(part.Patch.order) && part.Patch.order[k].compare(at) < 0; k++ {
			if part.Patch.order[k].position != witness {
				add(part.recordAt(k), part.Patch.order[k])
			}
		}
		if changed[at.position] {
			continue
		}
		record := resp.recordAt(i)
		if at.position == witness {
			if known = k < len(part.Patch.order) && part.Patch.order[k] == at && bytes.Equal(part.recordAt(k), record); !known {
				return nil
			}
		}
		if reached[string(endpointIn(record, space[:]))] {
			return nil // two instances share a record
		}
		add(record, at)
	}
	for ; k < len(part.Patch.order); k++ {
		if part.Patch.order[k].position != witness {
			add(part.recordAt(k), part.Patch.order[k])
		}
	}
	n := len(next.Patch.order)
	if !known || n < 2 {
		return nil
	}
	c.at, c.Ends, c.Keep = append(c.at, uint32(len(next.data))), append(c.Ends, uint32(n)), n
	next.keep, next.MaxSize = uint32(n), uint16(min(len(next.data), math.MaxUint16))
	if len(c.Ends) > 1 || c.smallest < int(next.maxRecord) {
		next.selection = c
	}
	next.ComputeSize()
	return &next
}

// takeDate makes a response as recent as the part that it is merged with.
func (resp *Response) takeDate(part *Response) {
	resp.Validity = part.Validity
	resp.Patch.Generation = part.Patch.Generation
	resp.Patch.Version = part.Patch.Version
}

// recordAt returns selectable record i of a response without glue.
func (resp *Response) recordAt(i int) []byte {
	if resp.selection != nil {
		return resp.record(uint32(i))
	}
	return resp.data[int(resp.text)+i*int(resp.maxRecord):][:resp.maxRecord]
}

// endpoints returns the endpoints of all selectable records except the witness's.
func (resp *Response) endpoints(witness uint64) map[string]bool {
	out := map[string]bool{}
	var space [wire.MaxName + 2]byte
	for i, at := range resp.Patch.order {
		if at.position != witness {
			out[string(endpointIn(resp.recordAt(i), space[:]))] = true
		}
	}
	return out
}

// endpointIn returns what identifies an A, AAAA or SRV record within its set: the address, or the port and the
// lower-case target.
func endpointIn(record, space []byte) []byte {
	data, _, _ := wire.SkipName(record, 0)
	isSRV := record[data+1] == byte(dns.TypeSRV)
	if data += wire.RecordFixed; isSRV {
		data += 4
	}
	foldInto(space, record[data:])
	return space[:len(record)-data]
}
