package dns

import (
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
)

// addGlue packs the glue of all targets, each record as if it directly followed its answer record.
func (p *packer) addGlue(resp *packedResponse, c *selection, glue []dns.RR) bool {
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
func (p *packer) packGlue(resp *packedResponse, c *selection, rr dns.RR, of targetRecord) (msg []byte, back uint16, ok bool) {
	if _, before := p.names[of.target]; p.names != nil && !before && rr.Header().Name == of.target {
		p.grow(2 + dns.Len(rr))
		if end, ok := PackWithoutOwner(rr, p.scratch, 2); ok {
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
