package client

import (
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns/resolve"
)

// Reply is a server's reply, as returned by [Query].
type Reply struct {
	Server   string        // host:port that replied
	Protocol string        // "udp", "tcp", "tls", "https" or "quic"
	Retried  bool          // the UDP reply was truncated, so this one came over TCP
	Took     time.Duration `json:"TookNanoseconds"`
	Size     int           // bytes

	ID     uint16
	Opcode string
	Rcode  string
	Flags  []string // the flags that are set, in header order: "qr", "aa", "tc", "rd", "ra", "ad", "cd"

	Question   string // "NAME CLASS TYPE"; empty if the reply has no question
	Answer     []string
	Authority  []string
	Additional []string // without OPT
	EDNS       *EDNS    // nil if the reply has no OPT record

	truncated bool // TC
}

// EDNS is a reply's OPT record (RFC 6891).
type EDNS struct {
	Version uint8
	UDPSize uint16
	DO      bool
	Errors  []ExtendedError
	Options []string // the others, as "CODE: data"
}

// ExtendedError is an extended error (RFC 8914).
type ExtendedError struct {
	Code uint16
	Name string // of the code, such as "Not Ready"
	Text string
}

// String returns a text like "0 (Other): no service "web"".
func (e ExtendedError) String() string {
	s := fmt.Sprintf("%d (%s)", e.Code, e.Name)
	if e.Text != "" {
		s += ": " + e.Text
	}
	return s
}

func newReply(m *mdns.Msg) *Reply {
	a := resolve.Answer{Rcode: m.Rcode}
	r := &Reply{
		ID: m.Id, Opcode: mdns.OpcodeToString[m.Opcode], Rcode: a.RcodeName(), Flags: []string{},
		Answer: resolve.ZoneText(m.Answer), Authority: resolve.ZoneText(m.Ns), truncated: m.Truncated,
	}
	for _, f := range []struct {
		set  bool
		name string
	}{
		{m.Response, "qr"}, {m.Authoritative, "aa"}, {m.Truncated, "tc"}, {m.RecursionDesired, "rd"},
		{m.RecursionAvailable, "ra"}, {m.AuthenticatedData, "ad"}, {m.CheckingDisabled, "cd"},
	} {
		if f.set {
			r.Flags = append(r.Flags, f.name)
		}
	}
	if len(m.Question) == 1 {
		q := m.Question[0]
		r.Question = q.Name + " " + mdns.Class(q.Qclass).String() + " " + mdns.Type(q.Qtype).String()
	}
	var extra []mdns.RR
	for _, rr := range m.Extra {
		if o, ok := rr.(*mdns.OPT); ok {
			r.EDNS = ednsText(o)
			continue
		}
		extra = append(extra, rr)
	}
	r.Additional = resolve.ZoneText(extra)
	return r
}

func ednsText(o *mdns.OPT) *EDNS {
	e := &EDNS{Version: o.Version(), UDPSize: o.UDPSize(), DO: o.Do(), Errors: []ExtendedError{}, Options: []string{}}
	for _, option := range o.Option {
		switch option := option.(type) {
		case *mdns.EDNS0_EDE:
			name := mdns.ExtendedErrorCodeToString[option.InfoCode]
			if name == "" {
				name = "unknown"
			}
			e.Errors = append(e.Errors, ExtendedError{option.InfoCode, name, option.ExtraText})
		case *mdns.EDNS0_NSID:
			text, err := hex.DecodeString(option.Nsid)
			if err != nil {
				text = []byte(option.Nsid)
			}
			e.Options = append(e.Options, fmt.Sprintf("NSID: %q", text))
		default:
			e.Options = append(e.Options, fmt.Sprintf("option %d: %s", option.Option(), strings.TrimSpace(option.String())))
		}
	}
	return e
}
