package wire

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/dns/cookie"
)

const (
	// UDPSize is the UDP payload size that we announce. It crosses every common path without fragmentation. Only
	// clients in unfragmented networks get larger replies.
	UDPSize = 1232
	// MinUDPSize is the largest UDP reply to a client without EDNS (RFC 1035 section 4.2.1).
	MinUDPSize = 512
	// MaxErrorText limits the text of an extended error.
	MaxErrorText = 160
)

// EDNS is the parsed OPT record of a query (RFC 6891).
type EDNS struct {
	Present   bool
	Version   uint8
	Size      uint16
	DO        bool
	Malformed bool          // an option is invalid; the reply is FORMERR
	nsid      bool          // RFC 5001
	Keepalive bool          // RFC 7828
	padding   bool          // RFC 7830
	Subnet    []byte        // client subnet option as sent (RFC 7871), or nil
	Cookie    cookie.Option // nil if there is none
}

// UDPLimit returns the size limit of a UDP reply that may cross any network.
func (e EDNS) UDPLimit() int {
	if !e.Present {
		return MinUDPSize
	}
	return min(max(int(e.Size), MinUDPSize), UDPSize)
}

// NewOPT returns an OPT record that announces UDPSize.
func NewOPT(do bool) *dns.OPT {
	o := &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT}}
	o.SetUDPSize(UDPSize)
	if do {
		o.SetDo()
	}
	return o
}

// ReplyOptions are the options that a reply can carry. Most are sent only if the query asks for them.
type ReplyOptions struct {
	NSID     string        // hexadecimal; empty if there is none
	Cookie   []byte        // nil if there is none
	Idle     time.Duration // idle timeout of the connection; 0 for UDP
	Errors   []dns.EDNS0
	Personal bool // the answer depends on the client subnet
}

// ReplyOPT returns the OPT record for the reply, or nil if the query had none.
func (e EDNS) ReplyOPT(own ReplyOptions) *dns.OPT {
	if !e.Present {
		return nil
	}
	o := NewOPT(e.DO)
	if e.nsid && own.NSID != "" {
		o.Option = append(o.Option, &dns.EDNS0_NSID{Code: dns.EDNS0NSID, Nsid: own.NSID})
	}
	if e.Subnet != nil && !e.Malformed {
		// Scope 0 says that the answer is valid for every client (RFC 7871 section 7.2.1).
		subnet := e.Subnet
		if own.Personal && len(subnet) > 3 {
			subnet = slices.Clone(subnet)
			subnet[3] = subnet[2] // the answer is valid only for this subnet
		}
		o.Option = append(o.Option, &dns.EDNS0_LOCAL{Code: dns.EDNS0SUBNET, Data: subnet})
	}
	if own.Cookie != nil {
		o.Option = append(o.Option, &dns.EDNS0_LOCAL{Code: dns.EDNS0COOKIE, Data: own.Cookie})
	}
	if e.Keepalive && own.Idle > 0 {
		// Over UDP the option must not be sent (RFC 7828 section 3.3.2).
		o.Option = append(o.Option, &dns.EDNS0_TCP_KEEPALIVE{Code: dns.EDNS0TCPKEEPALIVE, Timeout: keepaliveUnits(own.Idle)})
	}
	o.Option = append(o.Option, own.Errors...)
	return o
}

// keepaliveUnits converts a duration to the option's unit of 100 ms.
func keepaliveUnits(idle time.Duration) uint16 {
	return uint16(min(max(idle/(100*time.Millisecond), 1), 1<<16-1))
}

// Printable cuts text to MaxErrorText bytes and replaces all but printable ASCII, in place.
func Printable(text []byte) []byte {
	text = text[:min(len(text), MaxErrorText)]
	for i, c := range text {
		if c < ' ' || c > '~' {
			text[i] = '?'
		}
	}
	return text
}

// stripText removes the texts of extended errors, and reports whether there were any.
func stripText(m *dns.Msg) bool {
	found := false
	if o := m.IsEdns0(); o != nil {
		for _, option := range o.Option {
			if e, ok := option.(*dns.EDNS0_EDE); ok && e.ExtraText != "" {
				e.ExtraText, found = "", true
			}
		}
	}
	return found
}

// EmptyOPTSize is the size of an OPT record without options.
const EmptyOPTSize = 1 + RecordFixed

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
	maxAllowed := map[uint16]int{1: 32, 2: 128}[binary.BigEndian.Uint16(data)] // family 0 has no address
	if bits > maxAllowed || binary.BigEndian.Uint16(data) > 2 || len(addr) != (bits+7)/8 {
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
