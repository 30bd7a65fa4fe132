package dns

import (
	"bytes"
	"cmp"
	"math"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
)

// mostPatched is how many instances may have changed so that an image is patched. Beyond that it is made anew.
const mostPatched = 64

// members says which instances an image is made of, if each record depends on one of them alone.
type members struct {
	service string            // empty: they have to be looked at together
	order   []unitPlace       // of the units
	some    []catalog.Touched // a few of them
}

// unitPlace is what units stand in the order of, see [balance.NewPlan].
type unitPlace struct {
	priority int
	place    uint64
}

func (a unitPlace) compare(b unitPlace) int {
	return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.place, b.place))
}

// apart reports whether an answer has a record for each instance, or none, and no limit but that of the message.
func (c *cache) apart(q *plain, a *Answer, seen *watch) bool {
	switch {
	case seen.some == nil, seen.joined, c.set.cfg.ARecordLimit > 0, c.limited():
		return false
	case q.qtype != dns.TypeA && q.qtype != dns.TypeAAAA && q.qtype != dns.TypeSRV:
		return false
	case len(seen.draws) == 0:
		return len(a.Answer) == 0
	}
	return len(seen.draws) == 1
}

// patch returns the image of a large answer after some of its instances have changed, or nil if it has to be made anew. The resolver
// answers as if there were only those and one more, which has not changed: if its record is another one now, or anything beside the
// records, then more has changed than single instances.
func (c *cache) patch(l *largeAnswer, q *plain) *image {
	old, snap := l.image, c.view.Snapshot
	if old == nil || old.of.service == "" || snap.Version() < l.version {
		return nil
	}
	names, ok := snap.ChangedInstances(old.of.service, l.version, mostPatched)
	if !ok {
		return nil
	}
	var entries []catalog.Entry
	look := func(n catalog.Touched) bool {
		i := snap.Instance(n.Node, n.ServiceID)
		if i == nil || !catalog.EqualFold(i.Name, old.of.service) {
			return false
		}
		entries = append(entries, snap.EntryOf(i))
		return true
	}
	changed := make(map[uint64]bool, len(names))
	for _, n := range names {
		changed[balance.Place(n.Node, n.ServiceID)] = true
		look(n)
	}
	witness := uint64(0)
	for _, n := range old.of.some {
		if at := balance.Place(n.Node, n.ServiceID); witness == 0 && !changed[at] && look(n) {
			witness = at
		}
	}
	if witness == 0 {
		return nil
	}
	part := c.compileFrom(q, Subset{Service: old.of.service, Entries: entries})
	if part == nil || part.of.service == "" || part.fixed != old.fixed || part.opt != old.opt || part.serial != old.serial ||
		!bytes.Equal(part.wire[:part.text], old.wire[:old.text]) {
		return nil
	}
	if len(old.of.order) == 0 && len(part.of.order) == 0 { // no instance has such a record
		im := *old
		im.marks = part.marks
		return &im
	}
	return old.with(part, changed, witness)
}

// with returns an image with the units of part in place of those that changed.
func (im *image) with(part *image, changed map[uint64]bool, witness uint64) *image {
	if len(im.of.order) == 0 || len(part.of.order) == 0 {
		return nil
	}
	next := *im
	next.marks, next.choice, next.each = part.marks, nil, 0
	next.wire = append(make([]byte, 0, len(im.wire)+len(part.wire)-int(part.text)), im.wire[:im.text]...)
	next.of.order = make([]unitPlace, 0, len(im.of.order)+len(part.of.order))
	c := &choice{at: make([]uint32, 0, cap(next.of.order)+1), smallest: math.MaxInt}
	add := func(unit []byte, at unitPlace) {
		if n := len(next.of.order); n > 0 && next.of.order[n-1].priority != at.priority {
			c.Ends = append(c.Ends, uint32(n))
		}
		next.of.order, c.at = append(next.of.order, at), append(c.at, uint32(len(next.wire)))
		next.wire = append(next.wire, unit...)
		next.each, c.smallest = max(next.each, uint16(len(unit))), min(c.smallest, len(unit))
	}
	reached := part.endpoints(witness)
	var room [maxName + 2]byte
	k, known := 0, false
	for i, at := range im.of.order {
		for ; k < len(part.of.order) && part.of.order[k].compare(at) < 0; k++ {
			if part.of.order[k].place != witness {
				add(part.unitAt(k), part.of.order[k])
			}
		}
		if changed[at.place] {
			continue
		}
		unit := im.unitAt(i)
		if at.place == witness {
			if known = k < len(part.of.order) && part.of.order[k] == at && bytes.Equal(part.unitAt(k), unit); !known {
				return nil
			}
		}
		if reached[string(endpointIn(unit, room[:]))] {
			return nil // two instances have one record
		}
		add(unit, at)
	}
	for ; k < len(part.of.order); k++ {
		if part.of.order[k].place != witness {
			add(part.unitAt(k), part.of.order[k])
		}
	}
	n := len(next.of.order)
	if !known || n < 2 {
		return nil
	}
	c.at, c.Ends, c.Keep = append(c.at, uint32(len(next.wire))), append(c.Ends, uint32(n)), n
	next.keep, next.most = uint32(n), uint16(min(len(next.wire), math.MaxUint16))
	if len(c.Ends) > 1 || c.smallest < int(next.each) {
		next.choice = c
	}
	next.weigh()
	return &next
}

// unitAt returns a unit of an image without additional records.
func (im *image) unitAt(i int) []byte {
	if im.choice != nil {
		return im.unit(uint32(i))
	}
	return im.wire[int(im.text)+i*int(im.each):][:im.each]
}

// endpoints returns what the units point to, but for that of the witness.
func (im *image) endpoints(witness uint64) map[string]bool {
	out := map[string]bool{}
	var room [maxName + 2]byte
	for i, at := range im.of.order {
		if at.place != witness {
			out[string(endpointIn(im.unitAt(i), room[:]))] = true
		}
	}
	return out
}

// endpointIn returns what tells an A, AAAA or SRV record from the others of its set: the address, or port and target, folded.
func endpointIn(unit, room []byte) []byte {
	data, _, _ := skipName(unit, 0)
	isSRV := unit[data+1] == byte(dns.TypeSRV)
	if data += recordFixed; isSRV {
		data += 4
	}
	foldInto(room, unit[data:])
	return room[:len(unit)-data]
}
