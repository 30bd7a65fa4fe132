package update

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
)

// zone is consul. with a service at web.service.
type zone struct{}

func (zone) Place(owner string) (dynamic.Name, bool) {
	below, ok := strings.CutSuffix(strings.ToLower(owner), "consul.")
	if !ok {
		return "", false
	}
	if below = strings.TrimSuffix(below, "."); below == "" {
		return "", true
	}
	n, err := dynamic.ParseName(below)
	return n, err == nil
}

func (zone) Reserved(n dynamic.Name, _ uint16) string {
	if n.String() == "web.service" {
		return "it is the name of service web"
	}
	return ""
}

func (zone) Generated(owner string) []dns.RR {
	switch strings.ToLower(owner) {
	case "web.service.consul.":
		return []dns.RR{record("web.service.consul. A 10.0.0.1")}
	case "consul.":
		return []dns.RR{record("consul. SOA ns. root. 1 2 3 4 5")}
	}
	return nil
}

func record(text string) dns.RR {
	rr, err := dns.NewRR(text)
	if err != nil {
		panic(err)
	}
	return rr
}

// message builds an update from nsupdate commands, then packs and unpacks it.
func message(t testing.TB, lines string) *dns.Msg {
	t.Helper()
	m := new(dns.Msg).SetUpdate("consul.")
	for line := range strings.SplitSeq(lines, ";") {
		verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		fields := strings.Fields(rest)
		bare := func(class, rtype uint16) dns.RR {
			return &dns.ANY{Hdr: dns.RR_Header{Name: fields[0], Class: class, Rrtype: rtype}}
		}
		typed := func(class uint16) dns.RR {
			if len(fields) == 1 {
				return bare(class, dns.TypeANY)
			}
			return bare(class, dns.StringToType[fields[1]])
		}
		switch verb {
		case "yx":
			m.Answer = append(m.Answer, typed(dns.ClassANY))
		case "nx":
			m.Answer = append(m.Answer, typed(dns.ClassNONE))
		case "is":
			rr := record(rest)
			rr.Header().Ttl = 0
			m.Answer = append(m.Answer, rr)
		case "add":
			m.Insert([]dns.RR{record(rest)})
		case "del":
			if len(fields) > 2 {
				m.Remove([]dns.RR{record(rest)})
			} else {
				m.Ns = append(m.Ns, typed(dns.ClassANY))
			}
		default:
			t.Fatalf("cannot parse %q", line)
		}
	}
	wire, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	back := new(dns.Msg)
	if err := back.Unpack(wire); err != nil {
		t.Fatal(err)
	}
	return back
}

var noon = time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)

// fixture has a key for all names and for *.dhcp, and some records.
func fixture(t *testing.T) *state.State {
	t.Helper()
	s := state.New()
	apply := func(c command.Command) {
		if res, err := s.Apply(s.Applied()+1, c); err != nil || !res.OK {
			t.Fatal(res, err)
		}
	}
	apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	secret := make(dynamic.Secret, 32)
	apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "all", Algorithm: "hmac-sha256", Secret: secret, Names: []string{"*", "@"}}})
	apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "dhcp", Algorithm: "hmac-sha256", Secret: secret, Names: []string{"*.dhcp"}, Lifetime: time.Hour}})
	change, refused := Evaluate(message(t, "add a.dhcp.consul. 60 A 10.0.0.1; add a.dhcp.consul. 60 A 10.0.0.2; add a.dhcp.consul. 60 TXT x; add alias.consul. 60 CNAME a.dhcp.consul."),
		zone{}, s.Snapshot(), s.Snapshot().TSIGKey("all"), noon)
	if refused != nil {
		t.Fatal(refused)
	}
	apply(change)
	return s
}

// zoneText returns all dynamic records as text.
func zoneText(s *state.Snapshot) string {
	var out []string
	records, _ := s.Records("")
	for _, r := range records {
		rtype, data := Text(r)
		out = append(out, fmt.Sprint(r.Owner, " ", r.TTL, " ", rtype, " ", data))
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

func TestEvaluate(t *testing.T) {
	const before = `a.dhcp 60 A 10.0.0.1; a.dhcp 60 A 10.0.0.2; a.dhcp 60 TXT "x"; alias 60 CNAME a.dhcp.consul.`
	for _, tt := range []struct{ key, update, want string }{
		// Prerequisites (RFC 2136 section 2.4).
		{"all", "yx a.dhcp.consul.; add b.consul. 1 A 10.0.0.9", before + "; b 1 A 10.0.0.9"},
		{"all", "yx b.consul.; add b.consul. 1 A 10.0.0.9", "NXDOMAIN"},
		{"all", "yx a.dhcp.consul. TXT; del a.dhcp.consul. TXT", "a.dhcp 60 A 10.0.0.1; a.dhcp 60 A 10.0.0.2; alias 60 CNAME a.dhcp.consul."},
		{"all", "yx a.dhcp.consul. MX; del a.dhcp.consul.", "NXRRSET"},
		{"all", "nx a.dhcp.consul.; add a.dhcp.consul. 1 A 10.0.0.9", "YXDOMAIN"},
		{"all", "nx web.service.consul.; add b.consul. 1 A 10.0.0.9", "YXDOMAIN"},
		{"all", "nx a.dhcp.consul. A; add a.dhcp.consul. 1 A 10.0.0.9", "YXRRSET"},
		{"all", "nx a.dhcp.consul. MX; nx b.consul.; del a.dhcp.consul.", "alias 60 CNAME a.dhcp.consul."},
		{"all", "is a.dhcp.consul. A 10.0.0.1; is A.dhcp.consul. A 10.0.0.2; del a.dhcp.consul.", "alias 60 CNAME a.dhcp.consul."},
		{"all", "is a.dhcp.consul. A 10.0.0.1; del a.dhcp.consul.", "NXRRSET"},
		{"all", "is web.service.consul. A 10.0.0.1; del a.dhcp.consul.", "alias 60 CNAME a.dhcp.consul."},
		{"all", "yx a.example.; del a.dhcp.consul.", "NOTZONE"},
		// Additions and deletions (section 2.5).
		{"all", "del a.dhcp.consul. A 10.0.0.1; del a.dhcp.consul. A 10.9.9.9", `a.dhcp 60 A 10.0.0.2; a.dhcp 60 TXT "x"; alias 60 CNAME a.dhcp.consul.`},
		{"all", "del a.dhcp.consul. ANY; add a.dhcp.consul. 5 A 10.0.0.1", "a.dhcp 5 A 10.0.0.1; alias 60 CNAME a.dhcp.consul."},
		{"all", "add a.dhcp.consul. 5 A 10.0.0.3", `a.dhcp 5 A 10.0.0.1; a.dhcp 5 A 10.0.0.2; a.dhcp 5 A 10.0.0.3; a.dhcp 60 TXT "x"; alias 60 CNAME a.dhcp.consul.`},
		{"all", `add b.consul. 5 TYPE65280 \# 3 010203`, before + `; b 5 TYPE65280 \# 3 010203`},
		{"all", `add b.consul. 5 TYPE65280 \# 1 01; add b.consul. 5 TYPE65280 \# 1 02; del b.consul. TYPE65280 \# 1 01`, before + `; b 5 TYPE65280 \# 1 02`},
		{"all", "add b.consul. 5 DHCID AAIBY2/AuCccgoJbsaxcQc9TUapptP69lOjxfNuVAA2kjEA=", before + "; b 5 DHCID AAIBY2/AuCccgoJbsaxcQc9TUapptP69lOjxfNuVAA2kjEA="},
		{"all", "add b.consul. 1 A 10.0.0.9; add b.example. 1 A 10.0.0.9", "NOTZONE"},
		{"all", "add b.consul. 1 A 10.0.0.9; add web.service.consul. 1 A 10.0.0.9", "REFUSED"},
		{"all", "del web.service.consul.", before},
		// SOA, NS and CNAME (section 3.4.2.2).
		{"all", "add consul. 1 SOA ns. root. 9 9 9 9 9", "REFUSED"},
		{"all", "add x.consul. 1 NS ns.example.", "REFUSED"},
		{"all", "del consul.", before},
		{"all", "add alias.consul. 1 A 10.0.0.9", before},
		{"all", "add a.dhcp.consul. 1 CNAME b.consul.", before},
		{"all", "add alias.consul. 1 CNAME b.consul.", `a.dhcp 60 A 10.0.0.1; a.dhcp 60 A 10.0.0.2; a.dhcp 60 TXT "x"; alias 1 CNAME b.consul.`},
		// Who may write what.
		{"dhcp", "del a.dhcp.consul. TXT; add b.dhcp.consul. 1 A 10.0.0.9", "a.dhcp 60 A 10.0.0.1; a.dhcp 60 A 10.0.0.2; alias 60 CNAME a.dhcp.consul.; b.dhcp 1 A 10.0.0.9"},
		{"dhcp", "add b.consul. 1 A 10.0.0.9", "REFUSED"},
		{"dhcp", "del alias.consul.", "REFUSED"},
	} {
		s := fixture(t)
		change, refused := Evaluate(message(t, tt.update), zone{}, s.Snapshot(), s.Snapshot().TSIGKey(tt.key), noon.Add(time.Minute))
		if refused == nil && change != nil {
			if res, err := s.Apply(s.Applied()+1, change); err != nil || !res.OK {
				t.Errorf("%s: %v, %v", tt.update, res, err)
			}
		}
		got := zoneText(s.Snapshot())
		if refused != nil {
			if got != before {
				t.Errorf("%s: refused, and yet there is %s", tt.update, got)
			}
			got = dns.RcodeToString[refused.Rcode]
		}
		if got != tt.want {
			t.Errorf("%s\n got %s (%v)\nwant %s", tt.update, got, refused, tt.want)
		}
	}
}

// TestWriteAgain checks that rewriting a record extends its lifetime without changing the zone.
func TestWriteAgain(t *testing.T) {
	s := fixture(t)
	write := func(at time.Time) *command.ChangeRecords {
		t.Helper()
		change, refused := Evaluate(message(t, "add b.dhcp.consul. 60 A 10.0.0.9"), zone{}, s.Snapshot(), s.Snapshot().TSIGKey("dhcp"), at)
		if refused != nil {
			t.Fatal(refused)
		}
		if change != nil {
			if res, err := s.Apply(s.Applied()+1, change); err != nil || !res.OK {
				t.Fatal(res, err)
			}
		}
		return change
	}
	write(noon)
	if write(noon) != nil {
		t.Error("nothing changes, and yet there is a command")
	}
	serial, _ := s.Snapshot().ZoneSerial()
	if write(noon.Add(30*time.Minute)) == nil {
		t.Error("the record does not live on")
	}
	if now, _ := s.Snapshot().ZoneSerial(); now != serial {
		t.Errorf("the serial moves from %d to %d", serial, now)
	}
	if c, _, _ := s.Snapshot().ExpiredRecords(noon.Add(80 * time.Minute)); c != nil {
		t.Errorf("it ends too early: %v", c)
	}
	if c, _, _ := s.Snapshot().ExpiredRecords(noon.Add(91 * time.Minute)); c == nil || len(c.Records) != 1 {
		t.Errorf("it does not end: %v", c)
	}
}

func TestTooMuch(t *testing.T) {
	s := fixture(t)
	m := message(t, "add b.consul. 1 A 10.0.0.1")
	m.Ns = nil
	for i := range dynamic.MaxRecordsAt + 1 {
		rr := record(fmt.Sprintf("b.consul. 1 A 10.1.%d.%d", i/256, i%256))
		rr.Header().Rdlength = 4
		m.Ns = append(m.Ns, rr)
	}
	if _, refused := Evaluate(m, zone{}, s.Snapshot(), s.Snapshot().TSIGKey("all"), noon); refused == nil || refused.Rcode != dns.RcodeRefused {
		t.Errorf("too many at a name: %v", refused)
	}
}

// countedZone counts the calls of Generated.
type countedZone struct {
	zone
	made *int
}

func (z countedZone) Generated(owner string) []dns.RR { *z.made++; return z.zone.Generated(owner) }

// TestPrerequisitesCostOnce checks that a name's records are generated once. A message can have thousands of
// prerequisites, and a service as many records.
func TestPrerequisitesCostOnce(t *testing.T) {
	s, made := fixture(t), 0
	m := message(t, "yx web.service.consul.; yx web.service.consul. A; nx web.service.consul. MX; is web.service.consul. A 10.0.0.1")
	if _, refused := Evaluate(m, countedZone{made: &made}, s.Snapshot(), s.Snapshot().TSIGKey("all"), noon); refused != nil || made != 1 {
		t.Errorf("%v, the records of one name were made %d times", refused, made)
	}
}

// FuzzUpdate checks that the state takes every accepted update, that a key writes only its own names, and that DNS can
// send every stored record.
func FuzzUpdate(f *testing.F) {
	for _, seed := range []string{
		"yx a.dhcp.consul. TXT; nx b.dhcp.consul.; del a.dhcp.consul. TXT; add b.dhcp.consul. 1 AAAA ::1",
		"is a.dhcp.consul. A 10.0.0.1; is a.dhcp.consul. A 10.0.0.2; del a.dhcp.consul.",
		"del a.dhcp.consul. A 10.0.0.1; add c.dhcp.consul. 5 CNAME a.dhcp.consul.; add c.dhcp.consul. 5 TXT x",
		`add b.dhcp.consul. 5 TYPE65280 \# 3 010203; add b.dhcp.consul. 5 SRV 1 2 3 a.dhcp.consul.`,
		"add b.dhcp.consul. 5 HTTPS 1 . alpn=h2 port=8443; add b.dhcp.consul. 5 MX 1 a.dhcp.consul.",
		"del alias.consul.",
	} {
		wire, err := message(f, seed).Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(wire)
	}
	f.Fuzz(func(t *testing.T, wire []byte) {
		var m dns.Msg
		if m.Unpack(wire) != nil {
			return
		}
		s := fixture(t)
		change, refused := Evaluate(&m, zone{}, s.Snapshot(), s.Snapshot().TSIGKey("dhcp"), noon.Add(time.Minute))
		if change == nil {
			return
		}
		if res, err := s.Apply(s.Applied()+1, change); refused != nil || err != nil || !res.OK {
			t.Fatalf("refusal %v, result %v, %v", refused, res, err)
		}
		if text := zoneText(s.Snapshot()); !strings.Contains(text, "alias 60 CNAME a.dhcp.consul.") {
			t.Fatalf("the record of another key is gone: %s", text)
		}
		records, _ := s.Snapshot().Records("")
		for _, r := range records {
			if r.Key == "dhcp" && !strings.HasSuffix(r.Owner.String(), ".dhcp") {
				t.Fatalf("the key wrote %s", r.Owner)
			}
			rr, err := RR(r, "a.")
			if err == nil {
				_, err = (&dns.Msg{Answer: []dns.RR{rr}}).Pack()
			}
			if err != nil {
				t.Fatalf("type %d, data %x cannot be sent: %v", r.Type, r.Data, err)
			}
		}
	})
}
