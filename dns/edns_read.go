package dns

import (
	"encoding/binary"
	"net/netip"

	"github.com/miekg/dns"

	"muster/dns/cookie"
)

// ReadEDNS scans the records from off to the end of the message and parses the OPT record. It fails if the counts are
// wrong or bytes are left over. It also fails if OPT is repeated, outside the additional section, or not owned by the
// root (RFC 6891 section 6.1.1).
func ReadEDNS(msg []byte, off int, counts [4]uint16) (e EDNS, ok bool) {
	for section := 1; section < len(counts); section++ {
		for range counts[section] {
			var r Record
			if r, off, ok = NextRecord(msg, off); !ok {
				return EDNS{}, false
			}
			if r.Type != dns.TypeOPT {
				continue
			}
			if section != 3 || e.Present || !r.root {
				return EDNS{}, false
			}
			e = parseOPT(r)
		}
	}
	return e, off == len(msg)
}

// FindEDNS returns the OPT record of a message with any number of questions. It returns the zero value if the message
// is malformed. All opcodes but DSO have the same section layout as a query.
func FindEDNS(h Header, msg []byte) EDNS {
	off, ok := SkipQuestions(msg, h.Counts[0])
	if !ok {
		return EDNS{}
	}
	e, ok := ReadEDNS(msg, off, h.Counts)
	if !ok {
		return EDNS{}
	}
	return e
}

// parseOPT parses an OPT record. It skips the options of unknown EDNS versions.
func parseOPT(r Record) EDNS {
	e := EDNS{Present: true, Version: uint8(r.TTL >> 16), Size: r.Class, DO: r.TTL&0x8000 != 0}
	if e.Version > 0 {
		return e
	}
	for data := r.Data; len(data) > 0; {
		if len(data) < 4 || len(data)-4 < int(binary.BigEndian.Uint16(data[2:])) {
			e.Malformed = true
			return e
		}
		code, end := binary.BigEndian.Uint16(data), 4+int(binary.BigEndian.Uint16(data[2:]))
		e.option(code, data[4:end])
		data = data[end:]
	}
	return e
}

// option parses one option. It ignores unknown options (RFC 6891 section 6.1.2) and repeated ones.
func (e *EDNS) option(code uint16, data []byte) {
	switch {
	case code == dns.EDNS0NSID:
		e.nsid = true
	case code == dns.EDNS0TCPKEEPALIVE:
		e.Keepalive = true
	case code == dns.EDNS0PADDING:
		e.padding = true
	case code == dns.EDNS0SUBNET && e.Subnet == nil:
		e.Subnet = data
		e.Malformed = e.Malformed || !subnetWellFormed(data)
	case code == dns.EDNS0COOKIE && e.Cookie == nil:
		e.Cookie = data
		e.Malformed = e.Malformed || !cookie.Option(data).WellFormed()
	}
}

// subnetWellFormed checks a query's client subnet option (RFC 7871 sections 6 and 7.1.2). The scope must be 0, and the
// address must have no bytes or bits beyond the prefix.
func subnetWellFormed(data []byte) bool {
	if len(data) < 4 || data[3] != 0 {
		return false
	}
	bits, addr := int(data[2]), data[4:]
	most := map[uint16]int{1: 32, 2: 128}[binary.BigEndian.Uint16(data)] // family 0 has no address
	if bits > most || binary.BigEndian.Uint16(data) > 2 || len(addr) != (bits+7)/8 {
		return false
	}
	return bits%8 == 0 || addr[len(addr)-1]<<(bits%8) == 0
}

// SubnetAddr returns the address in a client subnet option (RFC 7871 section 6). It is invalid if there is none.
func SubnetAddr(data []byte) netip.Addr {
	if len(data) < 4 {
		return netip.Addr{}
	}
	full := make([]byte, 4)
	if data[1] == 2 { // family 2 is IPv6
		full = make([]byte, 16)
	}
	copy(full, data[4:])
	a, _ := netip.AddrFromSlice(full)
	return a
}
