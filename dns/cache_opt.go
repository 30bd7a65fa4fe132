package dns

import (
	"encoding/binary"

	"github.com/miekg/dns"
)

// addOPT appends the OPT record with DO clear, without and with EDE texts. It fails if the answer needs any other
// option.
func (resp *packedResponse) addOPT(a *Answer) bool {
	errors := a.ExtendedErrors(true)
	texts := false
	for _, o := range errors {
		e, ok := o.(*dns.EDNS0_EDE)
		if !ok {
			return false
		}
		texts = texts || e.ExtraText != ""
	}
	resp.data = appendErrors(resp.data, errors, false)
	resp.opt = uint32(len(resp.data))
	if texts {
		resp.data = appendErrors(resp.data, errors, true)
	}
	resp.text = uint32(len(resp.data))
	return true
}

// appendErrors appends an OPT record with extended errors. It is the packed form of [wire.NewOPT].
func appendErrors(b []byte, errors []dns.EDNS0, texts bool) []byte {
	b = append(b, 0)
	b = binary.BigEndian.AppendUint16(b, dns.TypeOPT)
	b = binary.BigEndian.AppendUint16(b, UDPSize)
	b = append(b, 0, 0, 0, 0, 0, 0) // extended rcode, version, flags, RDLENGTH
	data := len(b)
	for _, o := range errors {
		e, text := o.(*dns.EDNS0_EDE), ""
		if texts {
			text = e.ExtraText
		}
		b = binary.BigEndian.AppendUint16(b, dns.EDNS0EDE)
		b = binary.BigEndian.AppendUint16(b, uint16(2+len(text)))
		b = binary.BigEndian.AppendUint16(b, e.InfoCode)
		b = append(b, text...)
	}
	binary.BigEndian.PutUint16(b[data-2:], uint16(len(b)-data))
	return b
}

// findSerial locates the SOA serial. It fails if there is more than one SOA record.
func (resp *packedResponse) findSerial() bool {
	off, _, ok := SkipName(resp.data, HeaderSize)
	if off += 4; !ok {
		return false
	}
	for off < int(resp.fixed) {
		r, end, ok := NextRecord(resp.data, off)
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
