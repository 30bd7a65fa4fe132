package answers

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/state"
	"muster/dns/balance"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

// maxWeighted limits the records of a weighted selection, which takes quadratic time.
const maxWeighted = 256

// Buffers are the memory that one worker reuses for packing.
type Buffers struct {
	message [1024]byte // fits most responses
	scratch []byte     // for single records
}

// Pack packs m, which is the message of an answer to q. It returns nil if a record's bytes depend on its position in the
// message. With patchable, the result can be merged if none of its records has glue.
func (b *Buffers) Pack(q *Query, m *dns.Msg, a *resolve.Answer, deps *resolve.Dependencies, patchable bool) *Response {
	draws := deps.Draws
	var records, glue []dns.RR
	if len(draws) > 0 {
		fixed := len(m.Answer) - len(draws[0].Shares)
		if len(draws) > 1 || fixed < 0 || len(m.Ns) > 0 || a.Reason.Kind != resolve.OK || !drawnFrom(draws[0], m.Answer[fixed:]) {
			return nil
		}
		m.Answer, records = m.Answer[:fixed], m.Answer[fixed:]
		m.Extra, glue = nil, m.Extra
	}
	msg, err := m.PackBuffer(b.message[:])
	if err != nil || len(msg) > dns.MaxMsgSize || !bytes.Equal(msg[wire.HeaderSize:wire.HeaderSize+q.NameLen+2], q.WireKey()) {
		return nil
	}
	resp := &Response{data: msg, fixed: uint32(len(msg)), name: uint8(q.NameLen), signed: a.Signed}
	if !resp.findSerial() || !resp.addErrors(a) {
		return nil
	}
	if a.Signed || a.Outside != "" {
		resp.serial = 0 // a signature covers the serial, or the SOA record is a recursor's
	}
	if records != nil {
		p := packer{names: compressionTable(m), scratch: b.scratch, at: int(resp.fixed), positions: patchable, targets: make(map[string]uint32, len(glue))}
		ok := p.packDraw(resp, records, draws[0], glue)
		b.scratch = p.scratch
		if !ok {
			return nil
		}
	}
	if a.Signed {
		resp.required = resp.endOfAuthority() + resp.keep*uint32(resp.maxRecord)
	}
	resp.MaxSize = uint16(min(len(resp.data), math.MaxUint16))
	if records != nil && draws[0].Keep < len(records) {
		resp.MaxSize = math.MaxUint16
	}
	if patchable && (resp.selection == nil || resp.selection.targetOf == nil) {
		resp.Patch.Service = deps.Service
		for _, at := range deps.Sample { // the names point into rows, which a cached response must not keep alive
			resp.Patch.Sample = append(resp.Patch.Sample, state.RowRef{Node: strings.Clone(at.Node), ServiceID: strings.Clone(at.ServiceID)})
		}
		resp.Patch.Weights = deps.Weights
	} else {
		resp.Patch = patchInfo{}
	}
	resp.data = bytes.Clone(resp.data) // trim it, and free the buffer for the next response
	return resp
}

// drawnFrom reports whether records are the RRset that a draw describes.
func drawnFrom(d resolve.Draw, records []dns.RR) bool {
	return !slices.ContainsFunc(records, func(rr dns.RR) bool {
		return rr.Header().Name != d.Owner || rr.Header().Rrtype != records[0].Header().Rrtype
	})
}

// addErrors appends the extended errors, without and with their texts. It fails if the answer needs any other option.
func (resp *Response) addErrors(a *resolve.Answer) bool {
	if a.Stale {
		resp.OldCopy, a.Copy = a.Copy.Datacenter, resolve.RemoteCopy{} // each reply adds the copy's age
	}
	var withTexts []byte
	for _, o := range a.ExtendedErrors(true) {
		e, ok := o.(*dns.EDNS0_EDE)
		if !ok {
			return false
		}
		resp.data = wire.AppendError(resp.data, e.InfoCode, nil)
		withTexts = wire.AppendError(withTexts, e.InfoCode, []byte(e.ExtraText))
	}
	resp.errors = uint32(len(resp.data))
	if len(withTexts) > int(resp.errors-resp.fixed) {
		resp.data = append(resp.data, withTexts...)
	}
	resp.text = uint32(len(resp.data))
	return true
}

// findSerial locates the SOA serial. It fails if there is more than one SOA record.
func (resp *Response) findSerial() bool {
	off, _, ok := wire.SkipName(resp.data, wire.HeaderSize)
	if off += 4; !ok {
		return false
	}
	for off < int(resp.fixed) {
		r, end, ok := wire.NextRecord(resp.data, off)
		if !ok || r.Type == dns.TypeSOA && (resp.serial > 0 || end > dns.MaxMsgSize) {
			return false
		}
		if r.Type == dns.TypeSOA {
			resp.serial = uint16(end - 20) // serial, refresh, retry, expire, minimum
		}
		off = end
	}
	return true
}

// endOfAuthority returns where the additional section of the fixed part begins. findSerial has checked the records.
func (resp *Response) endOfAuthority() uint32 {
	head, _ := wire.ReadHeader(resp.data)
	off := wire.HeaderSize + int(resp.name) + 4
	for range int(head.Counts[1]) + int(head.Counts[2]) {
		_, off, _ = wire.NextRecord(resp.data, off)
	}
	return uint32(off)
}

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
func compressionTable(m *dns.Msg) map[string]int {
	if !m.Compress {
		return nil
	}
	names := map[string]int{}
	scratch := make([]byte, m.Len()+wire.MaxName)
	off, err := dns.PackDomainName(m.Question[0].Name, scratch, wire.HeaderSize, names, true)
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
func (p *packer) packDraw(resp *Response, records []dns.RR, from resolve.Draw, glue []dns.RR) bool {
	plan, order := balance.NewPlan(from.Shares, from.Keep)
	c := &selection{Plan: plan, smallest: dns.MaxMsgSize}
	if c.Weighted() && c.Keep > maxWeighted {
		return false
	}
	if from.Light != nil {
		c.light = from.Light.InOrder(order)
	}
	c.at = make([]uint32, 0, len(records)+1)
	for _, i := range order {
		if !p.addRecord(resp, c, records[i]) {
			return false
		}
		if len(c.at) == 1 { // the others have about the size of the first
			resp.data = slices.Grow(resp.data, (len(records)-1)*int(resp.maxRecord))
		}
	}
	resp.keep, resp.anew = uint32(c.Keep), from.Anew
	c.at = append(c.at, uint32(len(resp.data)))
	if from.Keep >= len(records) && len(resp.data)-int(resp.text) > dns.MaxMsgSize {
		glue = nil // it would never fit
	}
	if p.positions {
		resp.Patch.order = make([]ringPosition, len(order))
		for i, at := range order {
			s := from.Shares[at]
			resp.Patch.order[i] = ringPosition{s.Priority, s.Position()}
		}
	}
	if len(glue) == 0 {
		c.targetOf, c.shared = nil, false
	} else if !p.addGlue(resp, c, glue) {
		return false
	} else {
		c.tail = c.commonTail(resp.data)
	}
	if len(glue) > 0 || c.light != nil || !c.Even(len(records)) || c.smallest < int(resp.maxRecord) {
		resp.selection = c
	}
	return true
}

func (p *packer) addRecord(resp *Response, c *selection, rr dns.RR) bool {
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
	if target == "" { // it has no glue
		return true
	}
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
		if end, ok = wire.PackWithoutOwner(rr, p.scratch, p.at+copy(p.scratch[p.at:], p.owner)); ok {
			return end, true
		}
	}
	end, _, ok = p.packFirst(rr)
	if at, _, named := wire.SkipName(p.scratch, p.at); ok && named && p.owner == nil {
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
	n := itself + 4*(cap(c.at)+cap(c.targetOf)) + c.Plan.Bytes() + c.light.Bytes()
	for _, t := range c.targets {
		n += perTarget + perRecord*cap(t)
	}
	return n
}

// addGlue packs the glue of all targets, each record as if it directly followed its answer record.
func (p *packer) addGlue(resp *Response, c *selection, glue []dns.RR) bool {
	if c.shared && slices.ContainsFunc(glue, isTXT) {
		return false // the TXT records depend on which instance is picked first
	}
	c.targets = make([][]glueRecord, len(p.targets))
	for _, rr := range glue {
		target, ok := p.targets[catalog.Fold(rr.Header().Name)]
		if t := rr.Header().Rrtype; !ok || t != dns.TypeA && t != dns.TypeAAAA && t != dns.TypeTXT {
			return false // not an address or TXT record of a target
		}
		msg, back, ok := p.packGlue(resp, c, rr, p.first[target])
		if !ok {
			return false
		}
		g := glueRecord{from: uint32(len(resp.data)), to: uint32(len(resp.data) + len(msg)), back: back}
		resp.data = append(resp.data, msg...)
		c.targets[target] = append(c.targets[target], g)
	}
	return true
}

// packGlue packs one glue record. If its owner is a pointer to the target name, back is that name's offset in the
// answer record.
func (p *packer) packGlue(resp *Response, c *selection, rr dns.RR, of targetRecord) (msg []byte, back uint16, ok bool) {
	if _, before := p.names[of.target]; p.names != nil && !before && rr.Header().Name == of.target {
		p.grow(2 + dns.Len(rr))
		if end, ok := wire.PackWithoutOwner(rr, p.scratch, 2); ok {
			from, _ := targetIn(resp.data[c.at[of.record]:c.at[of.record+1]])
			return p.scratch[:end], uint16(from), true
		}
	}
	start, names, ok := p.packFirst(of.rr)
	if !ok {
		return nil, 0, false
	}
	end, ok := p.pack(rr, start, names)
	if !ok {
		return nil, 0, false
	}
	msg = p.scratch[start:end]
	if pointer, after := ownerPointer(msg); pointer >= p.at {
		return msg, uint16(pointer - p.at), after == 0
	}
	return msg, 0, true
}

func isTXT(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeTXT }

// ownerPointer returns the compression pointer in a record's owner and its offset. pointer is -1 if there is none.
func ownerPointer(msg []byte) (pointer, at int) {
	for msg[at] != 0 {
		if msg[at] >= 0xc0 {
			return int(msg[at]&0x3f)<<8 | int(msg[at+1]), at
		}
		at += 1 + int(msg[at])
	}
	return -1, 0
}
