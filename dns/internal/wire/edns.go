package wire

import (
	"bytes"
	"encoding/binary"
	"iter"
	"net/netip"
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
	Present    bool
	Version    uint8
	Size       uint16
	DO         bool
	HasOptions bool          // known or not
	Malformed  bool          // an option is invalid; the reply is FORMERR
	nsid       bool          // RFC 5001
	Keepalive  bool          // RFC 7828
	padding    bool          // RFC 7830
	Subnet     []byte        // client subnet option as sent (RFC 7871), or nil
	Cookie     cookie.Option // nil if there is none
}

// UDPLimit returns the size limit of a UDP reply that may cross any network.
func (e *EDNS) UDPLimit() int {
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

// ReplyOptions is what the server has to say in reply to a query's options.
type ReplyOptions struct {
	NSID     string        // empty if there is none
	Cookie   []byte        // nil if there is none
	Idle     time.Duration // idle timeout of the connection; 0 for UDP
	Personal bool          // the answer depends on the client subnet
}

// AppendOptions appends the packed options that answer those of the query. Every reply gets them from here. Padding is
// left to the transport; see [AppendPadded].
func (e *EDNS) AppendOptions(b []byte, own ReplyOptions) []byte {
	if e.nsid && own.NSID != "" {
		b = append(appendOptionHeader(b, dns.EDNS0NSID, len(own.NSID)), own.NSID...)
	}
	if e.Subnet != nil && !e.Malformed {
		// The query's scope is 0, which says that the answer is valid for every client (RFC 7871 section 7.2.1).
		b = AppendOption(b, dns.EDNS0SUBNET, e.Subnet)
		if own.Personal {
			subnet := b[len(b)-len(e.Subnet):]
			subnet[3] = subnet[2] // the answer is valid only for this subnet
		}
	}
	if own.Cookie != nil {
		b = AppendOption(b, dns.EDNS0COOKIE, own.Cookie)
	}
	if e.Keepalive && own.Idle > 0 { // over UDP the option must not be sent (RFC 7828 section 3.3.2)
		b = binary.BigEndian.AppendUint16(appendOptionHeader(b, dns.EDNS0TCPKEEPALIVE, 2), keepaliveUnits(own.Idle))
	}
	return b
}

// optionHeader is the size of an option's code and length.
const optionHeader = 4

func appendOptionHeader(b []byte, code uint16, size int) []byte {
	return binary.BigEndian.AppendUint32(b, uint32(code)<<16|uint32(size))
}

// AppendOption appends one option.
func AppendOption(b []byte, code uint16, data []byte) []byte {
	return append(appendOptionHeader(b, code, len(data)), data...)
}

// ErrorSize is the size of an extended error without text.
const ErrorSize = optionHeader + 2

// AppendError appends an extended error (RFC 8914).
func AppendError(b []byte, code uint16, text []byte) []byte {
	return append(binary.BigEndian.AppendUint16(appendOptionHeader(b, dns.EDNS0EDE, 2+len(text)), code), text...)
}

// maxPassedErrors limits the extended errors that are taken from another server.
const maxPassedErrors = 3

// AppendErrorsOf appends the first extended errors among another server's options, with printable texts.
func AppendErrorsOf(b, options []byte) []byte {
	n := 0
	for code, text := range Errors(options) {
		if n++; n > maxPassedErrors {
			break
		}
		b = AppendError(b, code, Printable(bytes.Clone(bytes.TrimRight(text, "\x00"))))
	}
	return b
}

// Errors yields the code and the text of each extended error among packed options.
func Errors(options []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for {
			code, data, rest, ok := cutOption(options)
			if !ok || code == dns.EDNS0EDE && len(data) >= 2 && !yield(binary.BigEndian.Uint16(data), data[2:]) {
				return
			}
			options = rest
		}
	}
}

// AppendOPT appends the packed form of [NewOPT], with packed options and extended errors.
func AppendOPT(b []byte, do bool, options, errors []byte) []byte {
	flags, size := byte(0), len(options)+len(errors)
	if do {
		flags = 1 << 7
	}
	b = append(b, 0, 0, byte(dns.TypeOPT), UDPSize>>8, UDPSize&0xff, 0, 0, flags, 0, byte(size>>8), byte(size))
	if size == 0 {
		return b
	}
	return append(append(b, options...), errors...)
}

// ReplyOPT is [AppendOPT] for a message that is not packed yet.
func ReplyOPT(do bool, options []byte, errors []dns.EDNS0) *dns.OPT {
	o := NewOPT(do)
	for len(options) > 0 {
		code, data, rest, _ := cutOption(options) // they are our own
		o.Option, options = append(o.Option, &dns.EDNS0_LOCAL{Code: code, Data: data}), rest
	}
	o.Option = append(o.Option, errors...)
	return o
}

// cutOption splits off the first option. It fails if the option is incomplete.
func cutOption(options []byte) (code uint16, data, rest []byte, ok bool) {
	if len(options) < optionHeader {
		return 0, nil, nil, false
	}
	end := optionHeader + int(binary.BigEndian.Uint16(options[2:]))
	if end > len(options) {
		return 0, nil, nil, false
	}
	return binary.BigEndian.Uint16(options), options[optionHeader:end], options[end:], true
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
	if e.Version == 0 {
		e.ReadOptions(r.Data)
	}
	return e
}

// ReadOptions parses the data of an OPT record. Subnet and Cookie share its memory.
func (e *EDNS) ReadOptions(options []byte) {
	e.HasOptions = len(options) > 0

	for len(options) > 0 {
		code, data, rest, ok := cutOption(options)
		if !ok {
			e.Malformed = true
			return
		}
		e.option(code, data)
		options = rest
	}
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
	family, maxBits := int(binary.BigEndian.Uint16(data)), [...]int{0, 32, 128} // family 0 has no address
	if family >= len(maxBits) || bits > maxBits[family] || len(addr) != (bits+7)/8 {
		return false
	}
	return bits%8 == 0 || addr[len(addr)-1]<<(bits%8) == 0
}

// Origin returns the address in the client subnet option (RFC 7871 section 6), or client if there is none.
func (e *EDNS) Origin(client netip.Addr) netip.Addr {
	if e.Subnet == nil || e.Malformed {
		return client
	}
	var full [16]byte
	copy(full[:], e.Subnet[4:])
	if e.Subnet[1] == 2 { // family 2 is IPv6
		return netip.AddrFrom16(full).Unmap()
	}
	return netip.AddrFrom4([4]byte(full[:]))
}
