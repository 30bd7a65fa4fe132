package dns

import (
	"bytes"
	"maps"
	"math"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
)

// packer packs selectable records one by one, each as if it directly followed the fixed part of the message.
type packer struct {
	names     map[string]int // compression table of the fixed part; nil if compression is off
	scratch   []byte
	at        int    // end of the fixed part
	positions bool   // record each record's ring position, for patching
	owner     []byte // packed owner of the records; nil before the first

	targets map[string]uint32 // index of each lower-case target name
	first   []targetRecord    // first record of each target
}

// compressionTable returns the names in a message with their offsets, or nil if compression is off.
func (s *settings) compressionTable(m *dns.Msg) map[string]int {
	if s.cfg.DisableCompression {
		return nil
	}
	names := map[string]int{}
	scratch := make([]byte, m.Len()+MaxName)
	off, err := dns.PackDomainName(m.Question[0].Name, scratch, HeaderSize, names, true)
	off += 4
	for _, rr := range m.Answer {
		if err == nil {
			off, err = dns.PackRR(rr, scratch, off, names, true)
		}
	}
	return names
}

// packDraw appends a draw's records and their glue to a response. It fails if a record's bytes depend on its position
// in the message.
func (p *packer) packDraw(resp *packedResponse, records []dns.RR, from Draw, glue []dns.RR) bool {
	plan, order := balance.NewPlan(from.Shares, from.Keep)
	c := &selection{Plan: plan, smallest: dns.MaxMsgSize}
	if c.Weighted() && c.Keep > maxWeighted {
		return false
	}
	for _, i := range order {
		if !p.addRecord(resp, c, records[i]) {
			return false
		}
	}
	resp.keep = uint32(c.Keep)
	c.at = append(c.at, uint32(len(resp.data)))
	if from.Keep >= len(records) && len(resp.data)-int(resp.text) > dns.MaxMsgSize {
		glue = nil // it would never fit
	}
	if p.positions {
		resp.patch.order = make([]ringPosition, len(order))
		for i, at := range order {
			s := from.Shares[at]
			resp.patch.order[i] = ringPosition{s.Priority, s.Position()}
		}
	}
	if len(glue) == 0 {
		c.targetOf, c.shared = nil, false
	} else if !p.addGlue(resp, c, glue) {
		return false
	} else {
		c.tail = c.commonTail(resp.data)
	}
	if len(glue) > 0 || !c.Even(len(records)) || c.smallest < int(resp.maxRecord) {
		resp.selection = c
	}
	return true
}

func (p *packer) addRecord(resp *packedResponse, c *selection, rr dns.RR) bool {
	target, ok := targetOf(rr)
	if !ok {
		return false
	}
	end, ok := p.packRecord(rr)
	if !ok || end-p.at > math.MaxUint16 {
		return false
	}
	c.at = append(c.at, uint32(len(resp.data)))
	resp.data = append(resp.data, p.scratch[p.at:end]...)
	resp.maxRecord, c.smallest = max(resp.maxRecord, uint16(end-p.at)), min(c.smallest, end-p.at)
	folded := catalog.Fold(target)
	index, known := p.targets[folded]
	if !known {
		index = uint32(len(p.targets))
		p.targets[folded] = index
		p.first = append(p.first, targetRecord{rr, target, uint32(len(c.at) - 1)})
	}
	c.shared = c.shared || known
	c.targetOf = append(c.targetOf, index)
	return true
}

// packRecord packs a record into the scratch buffer. Later records reuse the packed owner of the first.
func (p *packer) packRecord(rr dns.RR) (end int, ok bool) {
	if p.owner != nil {
		p.grow(p.at + len(p.owner) + dns.Len(rr))
		if end, ok = PackWithoutOwner(rr, p.scratch, p.at+copy(p.scratch[p.at:], p.owner)); ok {
			return end, true
		}
	}
	end, _, ok = p.packFirst(rr)
	if at, _, named := SkipName(p.scratch, p.at); ok && named && p.owner == nil {
		p.owner = bytes.Clone(p.scratch[p.at:at])
	}
	return end, ok
}

// packFirst packs a record as if it were the first, and returns the resulting compression table. The table is a copy,
// because other records must not point into this one.
func (p *packer) packFirst(rr dns.RR) (end int, names map[string]int, ok bool) {
	if p.names != nil {
		names = maps.Clone(p.names)
	}
	end, ok = p.pack(rr, p.at, names)
	return end, names, ok
}

// targetRecord is the first record that has a certain target.
type targetRecord struct {
	rr     dns.RR
	target string
	record uint32
}

// grow extends the scratch buffer to size plus the slack that [wire.PackWithoutOwner] needs.
func (p *packer) grow(size int) {
	if size += 32; size > len(p.scratch) {
		p.scratch = append(p.scratch, make([]byte, size-len(p.scratch))...)
	}
}

// pack packs a record at off in the scratch buffer.
func (p *packer) pack(rr dns.RR, off int, names map[string]int) (end int, ok bool) {
	p.grow(off + dns.Len(rr))
	end, err := dns.PackRR(rr, p.scratch, off, names, names != nil)
	return end, err == nil
}

// targetOf returns the name that owns a record's glue, or "" if it has none. ok is false for types whose data may be
// compressed.
func targetOf(rr dns.RR) (target string, ok bool) {
	switch rr := rr.(type) {
	case *dns.A, *dns.AAAA, *dns.TXT:
		return "", true
	case *dns.SRV:
		return rr.Target, true
	case *dns.SVCB:
		return rr.Target, true
	case *dns.HTTPS:
		return rr.Target, true
	}
	return "", false
}

// bytes estimates the selection's memory use.
func (c *selection) bytes() int {
	const itself, perTarget, perRecord = 160, 24, 12
	n := itself + 4*(cap(c.at)+cap(c.targetOf)) + c.Plan.Bytes()
	for _, t := range c.targets {
		n += perTarget + perRecord*cap(t)
	}
	return n
}
