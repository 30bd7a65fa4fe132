package dnstest

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"muster/dns"
)

// Case is a query and the expected reply. Records are in zone file format, one per line, in any order. The default TTL
// is 0 and the default class is IN.
type Case struct {
	Name string // of the subtest; empty: Ask
	Ask  string // "NAME TYPE" or "NAME TYPE CLASS"
	TCP  bool
	From string // client's address; empty: 127.0.0.1
	With string // flags of the query: "rd", "cd", "ad", "tc"
	EDNS string // OPT of the query: size, then "do", "nsid", "ecs=PREFIX", "v=N", "unknown"; empty: none

	Rcode  string // empty: NOERROR
	Flags  string // reply flags other than qr; empty: "aa"; "-": none
	Answer string
	Ns     string
	Extra  string // without OPT
	// Pick expects any Pick of Answer's records instead of all.
	Pick int
	// EDE lists extended errors, "CODE" or "CODE TEXT", joined by "; ". Compared when EDNS is set.
	EDE string
}

// Run asks every case's question and compares the whole reply.
func Run(t *testing.T, h *dns.Handler, cases []Case) {
	t.Helper()
	for _, c := range cases {
		name := c.Name
		if name == "" {
			name = c.Ask
		}
		t.Run(name, func(t *testing.T) {
			reply, _ := Ask(t, h, c)
			c.compare(t, reply)
		})
	}
}

// Question sets a message's question from text such as "web.service.consul. SRV".
func Question(t testing.TB, m *mdns.Msg, ask string) {
	t.Helper()
	words := strings.Fields(ask)
	class := uint16(mdns.ClassINET)
	if len(words) == 3 {
		class = mdns.StringToClass[words[2]]
	}
	qtype, ok := mdns.StringToType[words[1]]
	if n, err := strconv.Atoi(strings.TrimPrefix(words[1], "TYPE")); !ok && err == nil {
		qtype, ok = uint16(n), true
	}
	if !ok {
		t.Fatalf("unknown type in %q", ask)
	}
	m.Question = []mdns.Question{{Name: words[0], Qtype: qtype, Qclass: class}}
}

func (c Case) query(t testing.TB) *mdns.Msg {
	t.Helper()
	m := new(mdns.Msg)
	m.Id = mdns.Id()
	Question(t, m, c.Ask)
	for _, f := range strings.Fields(c.With) {
		switch f {
		case "rd":
			m.RecursionDesired = true
		case "cd":
			m.CheckingDisabled = true
		case "ad":
			m.AuthenticatedData = true
		case "tc":
			m.Truncated = true
		}
	}
	if c.EDNS != "" {
		m.Extra = append(m.Extra, optOf(t, c.EDNS))
	}
	return m
}

func (c Case) compare(t *testing.T, reply *mdns.Msg) {
	t.Helper()
	want := c.Rcode
	if want == "" {
		want = "NOERROR"
	}
	if got := rcode(reply); got != want {
		t.Errorf("rcode is %s, want %s", got, want)
	}
	flags := c.Flags
	switch flags {
	case "":
		flags = "aa"
	case "-":
		flags = ""
	}
	if got := flagsOf(reply); got != flags {
		t.Errorf("flags are %q, want %q", got, flags)
	}
	c.compareAnswer(t, reply.Answer)
	same(t, "authority", Records(t, c.Ns), texts(reply.Ns))
	same(t, "additional", Records(t, c.Extra), texts(withoutOPT(reply.Extra)))
	opts := len(reply.Extra) - len(withoutOPT(reply.Extra))
	if asked := c.EDNS != ""; opts > 1 || (opts == 1) != asked {
		t.Errorf("%d OPT records, in the query: %t", opts, asked)
	}
	if c.EDNS != "" {
		if got := EDE(reply); got != c.EDE {
			t.Errorf("extended errors are %q, want %q", got, c.EDE)
		}
	}
}

func (c Case) compareAnswer(t *testing.T, answer []mdns.RR) {
	t.Helper()
	want, got := Records(t, c.Answer), texts(answer)
	if c.Pick == 0 {
		same(t, "answer", want, got)
		return
	}
	if len(slices.Compact(got)) != c.Pick {
		t.Errorf("answer has %d records, want %d of\n%s", len(got), c.Pick, strings.Join(want, "\n"))
	}
	for _, rr := range got {
		if !slices.Contains(want, rr) {
			t.Errorf("answer has %s", rr)
		}
	}
}

func same(t *testing.T, section string, want, got []string) {
	t.Helper()
	if !slices.Equal(want, got) {
		t.Errorf("%s is\n  %s\nwant\n  %s", section, strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

// Records parses zone text into the sorted texts of its records.
func Records(t testing.TB, zone string) []string {
	t.Helper()
	text := "$TTL 0\n" // so that a line does not inherit the previous TTL
	for line := range strings.SplitSeq(zone, "\n") {
		text += strings.TrimSpace(line) + "\n" // a leading blank would mean "same owner"
	}
	p := mdns.NewZoneParser(strings.NewReader(text), ".", "")
	var out []mdns.RR
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		out = append(out, rr)
	}
	if err := p.Err(); err != nil {
		t.Fatalf("zone text: %v", err)
	}
	return texts(out)
}

func texts(records []mdns.RR) []string {
	out := make([]string, len(records))
	for i, rr := range records {
		out[i] = strings.Join(strings.Fields(rr.String()), " ")
	}
	slices.Sort(out)
	return out
}

func withoutOPT(extra []mdns.RR) []mdns.RR {
	return slices.DeleteFunc(slices.Clone(extra), func(rr mdns.RR) bool { return rr.Header().Rrtype == mdns.TypeOPT })
}

func rcode(m *mdns.Msg) string {
	if m.Rcode == mdns.RcodeBadVers {
		return "BADVERS"
	}
	return mdns.RcodeToString[m.Rcode]
}

func flagsOf(m *mdns.Msg) string {
	var out []string
	for _, f := range []struct {
		set  bool
		name string
	}{
		{!m.Response, "NOT-qr"}, {m.Authoritative, "aa"}, {m.Truncated, "tc"}, {m.RecursionDesired, "rd"},
		{m.RecursionAvailable, "ra"}, {m.AuthenticatedData, "ad"}, {m.CheckingDisabled, "cd"}, {m.Zero, "z"},
	} {
		if f.set {
			out = append(out, f.name)
		}
	}
	return strings.Join(out, " ")
}

// EDE returns a reply's extended errors in the format of Case.EDE.
func EDE(m *mdns.Msg) string {
	var out []string
	if o := m.IsEdns0(); o != nil {
		for _, option := range o.Option {
			if e, ok := option.(*mdns.EDNS0_EDE); ok {
				out = append(out, strings.TrimSpace(fmt.Sprintf("%d %s", e.InfoCode, e.ExtraText)))
			}
		}
	}
	return strings.Join(out, "; ")
}

// optOf makes the OPT record that Case.EDNS describes.
func optOf(t testing.TB, text string) *mdns.OPT {
	t.Helper()
	o := &mdns.OPT{Hdr: mdns.RR_Header{Name: ".", Rrtype: mdns.TypeOPT}}
	for _, word := range strings.Fields(text) {
		key, value, _ := strings.Cut(word, "=")
		n, err := strconv.Atoi(key)
		switch {
		case err == nil:
			o.SetUDPSize(uint16(n))
		case key == "do":
			o.SetDo()
		case key == "nsid":
			o.Option = append(o.Option, &mdns.EDNS0_NSID{Code: mdns.EDNS0NSID})
		case key == "unknown":
			o.Option = append(o.Option, &mdns.EDNS0_LOCAL{Code: 65001, Data: []byte("?")})
		case key == "ecs":
			p := netip.MustParsePrefix(value)
			o.Option = append(o.Option, &mdns.EDNS0_SUBNET{
				Code: mdns.EDNS0SUBNET, Family: 1, SourceNetmask: uint8(p.Bits()), Address: p.Addr().AsSlice(),
			})
		case key == "v":
			v, err := strconv.ParseUint(value, 10, 8)
			if err != nil {
				t.Fatalf("EDNS version in %q: %v", text, err)
			}
			o.SetVersion(uint8(v))
		default:
			t.Fatalf("unknown word %q in EDNS %q", word, text)
		}
	}
	return o
}

// limit returns the size limit of the reply with the default configuration.
func (c Case) limit() int {
	if c.TCP {
		return mdns.MaxMsgSize
	}
	if c.EDNS == "" {
		return 512
	}
	size, err := strconv.Atoi(strings.Fields(c.EDNS)[0])
	if err != nil {
		return 512
	}
	if c.From == "" { // loopback
		return max(size, 512)
	}
	return min(max(size, 512), 1232)
}
