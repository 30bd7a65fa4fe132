package dns_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/contrib/testkit/testwait"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// TestMatrix sends every message of the table to a server over UDP and TCP.
func TestMatrix(t *testing.T) {
	var catalog strings.Builder
	catalog.WriteString(dnstest.World)
	for i := range 100 {
		fmt.Fprintf(&catalog, "service n1 big id=big-%d addr=10.20.0.%d\n", i, i+1)
	}
	s, _ := dnstest.StartServer(t, dnstest.SourceOf(dnstest.Catalog(t, catalog.String())), func(c *resolve.Config) { c.NSID = "srv1" })
	for _, network := range []string{"udp", "tcp"} {
		conn, err := net.Dial(network, s.Addrs()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := conn.SetDeadline(time.Now().Add(testwait.Timeout)); err != nil {
			t.Fatal(err)
		}
		for i, c := range matrix() {
			want := c.want
			if network == "tcp" && c.tcp != "" {
				want = c.tcp
			}
			query := c.message(t, uint16(2*i))
			if got := ask(t, conn, query, want == ""); got != want {
				t.Errorf("%s, %s: %q, want %q", network, c.name, got, want)
			}
		}
	}
}

// message returns the case's query in wire format.
func (c messageCase) message(t testing.TB, id uint16) []byte {
	t.Helper()
	var counts [4]uint16
	if _, err := fmt.Sscanf(c.count, "%d/%d/%d/%d", &counts[0], &counts[1], &counts[2], &counts[3]); err != nil {
		t.Fatalf("%s: %v", c.name, err)
	}
	rest, err := hex.DecodeString(strings.ReplaceAll(parts.Replace(c.body), " ", ""))
	if err != nil {
		t.Fatalf("%s: %v", c.name, err)
	}
	out, err := hex.DecodeString(c.flags)
	if err != nil {
		t.Fatalf("%s: %v", c.name, err)
	}
	out = append(binary.BigEndian.AppendUint16(nil, id), out...)
	for _, n := range counts {
		out = binary.BigEndian.AppendUint16(out, n)
	}
	return append(out, rest...)
}

// ask sends a query and describes the reply. If no reply is expected, a second query follows, whose reply proves that
// the first had none. A reply with any other ID is an error.
func ask(t *testing.T, conn net.Conn, query []byte, silent bool) string {
	t.Helper()
	write(t, conn, query)
	id := binary.BigEndian.Uint16(query)
	if silent {
		id++
		write(t, conn, messageCase{"sentinel", "0000", "1/0/0/0", "(web) A IN", "", ""}.message(t, id))
	}
	reply := read(t, conn)
	if got := binary.BigEndian.Uint16(reply); got != id {
		return fmt.Sprintf("reply %x with id %d", reply, got)
	}
	if silent {
		return ""
	}
	return describe(query, reply)
}

func write(t *testing.T, conn net.Conn, message []byte) {
	t.Helper()
	if _, ok := conn.(*net.TCPConn); ok {
		message = append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...)
	}
	if _, err := conn.Write(message); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, conn net.Conn) []byte {
	t.Helper()
	buf := make([]byte, 1<<16)
	n, err := 0, error(nil)
	if _, ok := conn.(*net.TCPConn); ok {
		if _, err = io.ReadFull(conn, buf[:2]); err == nil {
			n, err = io.ReadFull(conn, buf[:binary.BigEndian.Uint16(buf)])
		}
	} else {
		n, err = conn.Read(buf)
	}
	if err != nil || n < 12 {
		t.Fatalf("%d octets, %v", n, err)
	}
	return buf[:n]
}

// describe formats a reply like messageCase.want: rcode, opcode, flags, counts and unusual EDNS fields.
func describe(query, reply []byte) string {
	m := new(mdns.Msg)
	if err := m.Unpack(reply); err != nil {
		return fmt.Sprintf("%x: %v", reply, err)
	}
	bits := binary.BigEndian.Uint16(reply[2:])
	words := []string{mdns.RcodeToString[m.Rcode]}
	if m.Rcode == mdns.RcodeBadVers {
		words[0] = "BADVERS"
	}
	if bits&0x8000 == 0 {
		words = append(words, "NO-QR")
	}
	if opcode := bits >> 11 & 0xf; opcode != 0 {
		words = append(words, fmt.Sprintf("opcode%d", opcode))
	}
	for i, name := range []string{"aa", "tc", "rd", "ra", "z", "ad", "cd"} {
		if bits&(0x400>>i) != 0 {
			words = append(words, name)
		}
	}
	words = append(words, fmt.Sprintf("%d/%d/%d/%d", len(m.Question), len(m.Answer), len(m.Ns), len(m.Extra)))
	if len(m.Question) > 0 {
		end := 12
		for query[end] != 0 {
			end += 1 + int(query[end])
		}
		end += 1 + 4
		if len(reply) < end || !bytes.Equal(query[12:end], reply[12:end]) {
			words = append(words, "ANOTHER-QUESTION")
		}
	}
	if o := m.IsEdns0(); o != nil {
		words = append(words, describeOPT(o)...)
	}
	return strings.Join(words, " ")
}

func describeOPT(o *mdns.OPT) []string {
	words := []string{"edns"}
	if o.Version() != 0 || o.UDPSize() != 1232 || o.Hdr.Ttl&0x7fff != 0 || o.Hdr.Name != "." {
		words = append(words, strings.Fields(o.String())...)
	}
	if o.Do() {
		words = append(words, "do")
	}
	for _, option := range o.Option {
		switch option := option.(type) {
		case *mdns.EDNS0_NSID:
			words = append(words, "nsid")
		case *mdns.EDNS0_SUBNET:
			words = append(words, "ecs")
			if option.SourceScope != 0 {
				words = append(words, "SCOPE")
			}
		case *mdns.EDNS0_COOKIE:
			words = append(words, "cookie")
			if len(option.Cookie) != 48 {
				words = append(words, option.Cookie)
			}
		case *mdns.EDNS0_TCP_KEEPALIVE:
			words = append(words, fmt.Sprintf("keepalive%d", option.Timeout))
		case *mdns.EDNS0_EDE:
			words = append(words, fmt.Sprintf("ede%d", option.InfoCode))
		default:
			words = append(words, fmt.Sprintf("option%d", option.Option()))
		}
	}
	return words
}

// messageCase is one message and the expected reply (RFC 8906 section 8, RFC 6891, and more).
type messageCase struct {
	name  string
	flags string // bits of the header, four hexadecimal digits
	count string // of the sections, such as "1/0/0/1"
	body  string // hexadecimal, with the names from parts
	want  string // "RCODE [opcodeN] flags counts [edns ...]", see describe; empty for no reply
	tcp   string // the reply over TCP, if it differs
}

// parts are the named byte strings for messageCase.body.
var parts = strings.NewReplacer(
	"(web)", name("web.service.consul"), "(WeB)", name("WeB.sErViCe.cOnSuL"), "(big)", name("big.service.consul"),
	"(n1)", name("n1.node.consul"), "(nope)", name("nope.service.consul"), "(out)", name("example.com"), "(consul)", name("consul"), "(version)", name("version.bind"),
	"(63)", "3f"+strings.Repeat("61", 63), "(255)", strings.Repeat("3f"+strings.Repeat("61", 63), 3)+"3d"+strings.Repeat("61", 61)+"00",
	"(256)", strings.Repeat("3f"+strings.Repeat("61", 63), 3)+"3e"+strings.Repeat("61", 62)+"00",
	"A", "0001", "IN", "0001", "OPT0", "00 0029 04d0 00000000 0000", "OPT", "00 0029 04d0", "TSIG", "00 00fa 00ff 00000000 0000",
	"NSID", "0003 0000", "COOKIE", "000a 0008 0102030405060708", "ECS", "0008 0007 0001 18 00 c00002", "EXPIRE", "0009 0000",
)

func name(s string) string {
	var out strings.Builder
	for l := range strings.SplitSeq(s, ".") {
		fmt.Fprintf(&out, "%02x%x", len(l), l)
	}
	return out.String() + "00"
}

const (
	formerr = "FORMERR 0/0/0/0"    // nothing of the query is echoed
	plainOK = "NOERROR aa 1/2/0/0" // both addresses of web
	ednsOK  = "NOERROR aa 1/2/0/1 edns"
)

// matrix returns all cases.
func matrix() (out []messageCase) {
	for _, group := range [][]messageCase{headerShapes, questionShapes, kindShapes, ednsShapes, optionShapes, sectionShapes} {
		out = append(out, group...)
	}
	return out
}

var headerShapes = []messageCase{
	{"plain", "0000", "1/0/0/0", "(web) A IN", plainOK, ""},
	{"RD", "0100", "1/0/0/0", "(web) A IN", "NOERROR aa rd 1/2/0/0", ""},
	{"AD", "0020", "1/0/0/0", "(web) A IN", plainOK, ""},
	{"CD", "0010", "1/0/0/0", "(web) A IN", "NOERROR aa cd 1/2/0/0", ""},
	{"Z", "0040", "1/0/0/0", "(web) A IN", plainOK, ""},
	{"AA", "0400", "1/0/0/0", "(web) A IN", plainOK, ""},
	{"TC", "0200", "1/0/0/0", "(web) A IN", plainOK, ""},
	{"RA", "0080", "1/0/0/0", "(web) A IN", plainOK, ""},
	{"rcode bits", "000f", "1/0/0/0", "(web) A IN", plainOK, ""},
	{"all bits", "07ff", "1/0/0/0", "(web) A IN", "NOERROR aa rd cd 1/2/0/0", ""},
	{"QR", "8000", "1/0/0/0", "(web) A IN", "", ""},
	{"QR and opcode", "f800", "0/0/0/0", "", "", ""},
	{"QR with an answer", "8400", "1/1/0/0", "(web) A IN c00c A IN 00000000 0004 01020304", "", ""},
	{"IQUERY", "0800", "1/0/0/0", "(web) A IN", "NOTIMP opcode1 0/0/0/0", ""},
	{"STATUS", "1000", "0/0/0/0", "", "NOTIMP opcode2 0/0/0/0", ""},
	{"opcode 3", "1800", "1/0/0/0", "(web) A IN", "NOTIMP opcode3 0/0/0/0", ""},
	{"NOTIFY", "2400", "1/0/0/0", "(consul) 0006 IN", "NOTIMP opcode4 0/0/0/0", ""},
	{"UPDATE", "2800", "1/0/0/0", "(consul) 0006 IN", "NOTIMP opcode5 0/0/0/0", ""},
	{"DSO", "3000", "0/0/0/0", "0001 0004 00001388", "NOTIMP opcode6 0/0/0/0", ""},
	{"opcode 15", "7900", "0/0/0/0", "", "NOTIMP opcode15 rd 0/0/0/0", ""},
	{"opcode 15 with EDNS", "7800", "1/0/0/1", "(web) A IN OPT0", "NOTIMP opcode15 0/0/0/1 edns", ""},
	{"UPDATE with EDNS", "2800", "1/1/1/1", "(consul) 0006 IN 00 00ff 00fe 00000000 0000 00 00ff 00ff 00000000 0000 OPT 00008000 0000", "NOTIMP opcode5 0/0/0/1 edns do", ""},
}

var questionShapes = []messageCase{
	{"no question", "0000", "0/0/0/0", "", formerr, ""},
	{"no question with EDNS", "0000", "0/0/0/1", "OPT0", "FORMERR 0/0/0/1 edns", ""},
	{"two questions", "0000", "2/0/0/0", "(web) A IN (web) 001c IN", formerr, ""},
	{"two questions with EDNS", "0000", "2/0/0/1", "(web) A IN (web) 001c IN OPT0", "FORMERR 0/0/0/1 edns", ""},
	{"65535 questions", "0000", "65535/0/0/0", "(web) A IN", formerr, ""},
	{"question missing", "0000", "1/0/0/0", "", formerr, ""},
	{"name cut off", "0000", "1/0/0/0", "03776562 0773", formerr, ""},
	{"name without end", "0000", "1/0/0/0", "03776562", formerr, ""},
	{"type missing", "0000", "1/0/0/0", "(web)", formerr, ""},
	{"class cut off", "0000", "1/0/0/0", "(web) A 00", formerr, ""},
	{"octets left over", "0000", "1/0/0/0", "(web) A IN 00", formerr, ""},
	{"a question left over", "0000", "1/0/0/0", "(web) A IN (web) A IN", formerr, ""},
	{"name compressed to itself", "0000", "1/0/0/0", "c00c A IN", formerr, ""},
	{"name compressed in a loop", "0000", "1/0/0/0", "03776562 c00c A IN", formerr, ""},
	{"name compressed to the header", "0000", "1/0/0/0", "03776562 c004 A IN", formerr, ""},
	{"name compressed forward", "0000", "1/0/0/0", "c014 A IN 00000000 (web)", formerr, ""},
	{"pointer cut off", "0000", "1/0/0/0", "c0", formerr, ""},
	{"label of 64", "0000", "1/0/0/0", "40" + strings.Repeat("61", 64) + "00 A IN", formerr, ""},
	{"label type 10", "0000", "1/0/0/0", "81 6100 A IN", formerr, ""},
	{"name of 256 octets", "0000", "1/0/0/0", "(256) A IN", formerr, ""},
	{"name of 255 octets", "0000", "1/0/0/0", "(255) A IN", "REFUSED 1/0/0/0", ""},
	{"root", "0000", "1/0/0/0", "00 A IN", "REFUSED 1/0/0/0", ""},
	{"other case", "0000", "1/0/0/0", "(WeB) A IN", plainOK, ""},
	{"octets that are no letters", "0000", "1/0/0/0", "02 00ff 07 73657276696365 06 636f6e73756c 00 A IN", "NXDOMAIN aa 1/0/1/0", ""},
	{"a dot within a label", "0000", "1/0/0/0", "0b 7765622e73657276696365 06 636f6e73756c 00 A IN", "NXDOMAIN aa 1/0/1/0", ""},
	{"a backslash within a label", "0000", "1/0/0/0", "02 5c77 07 73657276696365 06 636f6e73756c 00 A IN", "NXDOMAIN aa 1/0/1/0", ""},
	{"outside", "0100", "1/0/0/0", "(out) A IN", "REFUSED rd 1/0/0/0", ""},
	{"unknown", "0000", "1/0/0/0", "(nope) A IN", "NXDOMAIN aa 1/0/1/0", ""},
	{"unknown with EDNS", "0000", "1/0/0/1", "(nope) A IN OPT0", "NXDOMAIN aa 1/0/1/1 edns ede0", ""},
}

var kindShapes = []messageCase{
	{"type 0", "0000", "1/0/0/0", "(web) 0000 IN", "FORMERR 1/0/0/0", ""},
	{"type 1000", "0000", "1/0/0/0", "(web) 03e8 IN", "NOERROR aa 1/0/1/0", ""},
	{"type 65280", "0000", "1/0/0/0", "(web) ff00 IN", "NOERROR aa 1/0/1/0", ""},
	{"type 65535", "0000", "1/0/0/0", "(web) ffff IN", "NOERROR aa 1/0/1/0", ""},
	{"DNSKEY", "0000", "1/0/0/1", "(consul) 0030 IN OPT 00008000 0000", "NOERROR aa 1/0/1/1 edns do ede0", ""},
	{"DS", "0000", "1/0/0/0", "(web) 002b IN", "NOERROR aa 1/0/1/0", ""},
	{"RRSIG", "0000", "1/0/0/0", "(web) 002e IN", "NOERROR aa 1/0/1/0", ""},
	{"TYPE OPT", "0000", "1/0/0/0", "(web) 0029 IN", "FORMERR 1/0/0/0", ""},
	{"TYPE TSIG", "0000", "1/0/0/0", "(web) 00fa IN", "FORMERR 1/0/0/0", ""},
	{"TKEY", "0000", "1/0/0/0", "(web) 00f9 IN", "REFUSED 1/0/0/0", ""},
	{"AXFR", "0000", "1/0/0/0", "(consul) 00fc IN", "REFUSED 1/0/0/0", ""},
	{"IXFR", "0000", "1/0/1/0", "(consul) 00fb IN c00c 0006 IN 00000000 0016 0000 00000001 00000000 00000000 00000000 00000000", "REFUSED 1/0/0/0", ""},
	{"MAILB", "0000", "1/0/0/0", "(consul) 00fd IN", "REFUSED 1/0/0/0", ""},
	{"MAILA", "0000", "1/0/0/0", "(consul) 00fe IN", "REFUSED 1/0/0/0", ""},
	{"ANY type", "0000", "1/0/0/0", "(n1) 00ff IN", "NOERROR aa 1/1/0/0", "NOERROR aa 1/5/0/0"},
	{"class CH", "0000", "1/0/0/0", "(web) A 0003", "REFUSED 1/0/0/0", ""},
	{"class HS", "0000", "1/0/0/0", "(web) A 0004", "REFUSED 1/0/0/0", ""},
	{"class NONE", "0000", "1/0/0/0", "(web) A 00fe", "REFUSED 1/0/0/0", ""},
	{"class ANY", "0000", "1/0/0/0", "(web) A 00ff", "REFUSED 1/0/0/0", ""},
	{"class 0", "0000", "1/0/0/0", "(web) A 0000", "REFUSED 1/0/0/0", ""},
	{"class 65280 with EDNS", "0000", "1/0/0/1", "(web) A ff00 OPT0", "REFUSED 1/0/0/1 edns ede21", ""},
	{"version.bind", "0000", "1/0/0/0", "(version) 0010 0003", "REFUSED 1/0/0/0", ""},
	{"too much for UDP", "0000", "1/0/0/0", "(big) A IN", "NOERROR aa tc 1/29/0/0", "NOERROR aa 1/100/0/0"},
	{"too much for 512", "0000", "1/0/0/1", "(big) A IN 00 0029 0200 00008000 0000", "NOERROR aa tc 1/29/0/1 edns do", "NOERROR aa 1/100/0/1 edns do"},
	{"too much for 1232", "0000", "1/0/0/1", "(big) A IN 00 0029 04d0 00000000 0000", "NOERROR aa tc 1/74/0/1 edns", "NOERROR aa 1/100/0/1 edns"},
	{"not for 65535 on loopback", "0000", "1/0/0/1", "(big) A IN 00 0029 ffff 00000000 0000", "NOERROR aa 1/100/0/1 edns", "NOERROR aa 1/100/0/1 edns"},
}

var ednsShapes = []messageCase{
	{"EDNS", "0000", "1/0/0/1", "(web) A IN OPT0", ednsOK, ""},
	{"size 0", "0000", "1/0/0/1", "(web) A IN 00 0029 0000 00000000 0000", ednsOK, ""},
	{"size 511", "0000", "1/0/0/1", "(web) A IN 00 0029 01ff 00000000 0000", ednsOK, ""},
	{"size 512", "0000", "1/0/0/1", "(web) A IN 00 0029 0200 00000000 0000", ednsOK, ""},
	{"size 4096", "0000", "1/0/0/1", "(web) A IN 00 0029 1000 00000000 0000", ednsOK, ""},
	{"size 65535", "0000", "1/0/0/1", "(web) A IN 00 0029 ffff 00000000 0000", ednsOK, ""},
	{"DO", "0000", "1/0/0/1", "(web) A IN OPT 00008000 0000", "NOERROR aa 1/2/0/1 edns do", ""},
	{"DO, AD and CD", "0030", "1/0/0/1", "(web) A IN OPT 00008000 0000", "NOERROR aa cd 1/2/0/1 edns do", ""},
	{"an unknown flag", "0000", "1/0/0/1", "(web) A IN OPT 00000040 0000", ednsOK, ""},
	{"all flags", "0000", "1/0/0/1", "(web) A IN OPT 0000ffff 0000", "NOERROR aa 1/2/0/1 edns do", ""},
	{"extended rcode", "0000", "1/0/0/1", "(web) A IN OPT ff000000 0000", ednsOK, ""},
	{"version 1", "0000", "1/0/0/1", "(web) A IN OPT 00010000 0000", "BADVERS 1/0/0/1 edns", ""},
	{"version 100", "0000", "1/0/0/1", "(web) A IN OPT 00640000 0000", "BADVERS 1/0/0/1 edns", ""},
	{"version 255", "0100", "1/0/0/1", "(web) A IN OPT 00ff0000 0000", "BADVERS rd 1/0/0/1 edns", ""},
	{"version 1, DO", "0000", "1/0/0/1", "(web) A IN OPT 00018000 0000", "BADVERS 1/0/0/1 edns do", ""},
	{"version 1, an unknown flag", "0000", "1/0/0/1", "(web) A IN OPT 00010040 0000", "BADVERS 1/0/0/1 edns", ""},
	{"version 1, an unknown option", "0000", "1/0/0/1", "(web) A IN OPT 00010000 0008 0064 0004 01020304", "BADVERS 1/0/0/1 edns", ""},
	{"version 1, known options", "0000", "1/0/0/1", "(web) A IN OPT 00010000 0010 NSID COOKIE", "BADVERS 1/0/0/1 edns", ""},
	{"version 1, no options as we know them", "0000", "1/0/0/1", "(web) A IN OPT 00010000 0002 ffff", "BADVERS 1/0/0/1 edns", ""},
	{"version 1, type 0", "0000", "1/0/0/1", "(web) 0000 IN OPT 00010000 0000", "BADVERS 1/0/0/1 edns", ""},
	{"version 1, outside", "0000", "1/0/0/1", "(out) A IN OPT 00010000 0000", "BADVERS 1/0/0/1 edns", ""},
}

var optionShapes = []messageCase{
	{"unknown option", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0008 0064 0004 01020304", ednsOK, ""},
	{"local option, empty", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0004 fde9 0000", ednsOK, ""},
	{"option 0", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0004 0000 0000", ednsOK, ""},
	{"NSID option", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0004 NSID", "NOERROR aa 1/2/0/1 edns nsid", ""},
	{"NSID, not empty", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0005 0003 0001 61", "NOERROR aa 1/2/0/1 edns nsid", ""},
	{"COOKIE option", "0000", "1/0/0/1", "(web) A IN OPT 00000000 000c COOKIE", "NOERROR aa 1/2/0/1 edns cookie", ""},
	{"COOKIE of 4", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0008 000a 0004 01020304", "FORMERR 1/0/0/1 edns", ""},
	{"COOKIE of 12", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0010 000a 000c 010203040506070809101112", "FORMERR 1/0/0/1 edns", ""},
	{"COOKIE alone", "0000", "0/0/0/1", "OPT 00000000 000c COOKIE", "NOERROR 0/0/0/1 edns cookie", ""},
	{"COOKIE alone, a bad one", "0000", "0/0/0/1", "OPT 00000000 0014 000a 0010 0102030405060708 0102030405060708", "BADCOOKIE 0/0/0/1 edns cookie", ""},
	{"COOKIE twice", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0011 COOKIE 000a 0001 01", "NOERROR aa 1/2/0/1 edns cookie", ""},
	{"client subnet", "0000", "1/0/0/1", "(web) A IN OPT 00000000 000b ECS", "NOERROR aa 1/2/0/1 edns ecs", ""},
	{"client subnet, none", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0008 0008 0004 0001 00 00", "NOERROR aa 1/2/0/1 edns ecs", ""},
	{"client subnet, family 9", "0000", "1/0/0/1", "(web) A IN OPT 00000000 000b 0008 0007 0009 18 00 c00002", "FORMERR 1/0/0/1 edns", ""},
	{"client subnet, scope", "0000", "1/0/0/1", "(web) A IN OPT 00000000 000b 0008 0007 0001 18 18 c00002", "FORMERR 1/0/0/1 edns", ""},
	{"client subnet, too long", "0000", "1/0/0/1", "(web) A IN OPT 00000000 000c 0008 0008 0001 18 00 c0000201", "FORMERR 1/0/0/1 edns", ""},
	{"client subnet, bits beyond", "0000", "1/0/0/1", "(web) A IN OPT 00000000 000b 0008 0007 0001 17 00 c00003", "FORMERR 1/0/0/1 edns", ""},
	{"client subnet, /33", "0000", "1/0/0/1", "(web) A IN OPT 00000000 000d 0008 0009 0001 21 00 c000020180", "FORMERR 1/0/0/1 edns", ""},
	{"keepalive", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0004 000b 0000", ednsOK, "NOERROR aa 1/2/0/1 edns keepalive100"},
	{"EXPIRE, padding, an extended error", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0013 EXPIRE 000c 0003 000000 000f 0004 0000 6161", ednsOK, ""},
	{"known options that are odd", "0000", "1/0/0/1", "(web) A IN OPT 00000000 000f 000f 0001 00 0009 0001 00 0001 0001 00", ednsOK, ""},
	{"all of RFC 8906 8.2.10", "0000", "1/0/0/1", "(web) A IN OPT 00000000 001f NSID COOKIE ECS EXPIRE", "NOERROR aa 1/2/0/1 edns nsid ecs cookie", ""},
	{"option longer than OPT", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0006 0064 0004 0102", "FORMERR 1/0/0/1 edns", ""},
	{"option without length", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0002 0064", "FORMERR 1/0/0/1 edns", ""},
}

var sectionShapes = []messageCase{
	{"two OPT", "0000", "1/0/0/2", "(web) A IN OPT0 OPT0", formerr, ""},
	{"OPT of another owner", "0000", "1/0/0/1", "(web) A IN 0161 OPT0", formerr, ""},
	{"OPT of a compressed owner", "0000", "1/0/0/1", "(web) A IN c00c 0029 04d0 00000000 0000", formerr, ""},
	{"OPT as answer", "0000", "1/1/0/0", "(web) A IN OPT0", formerr, ""},
	{"OPT as authority", "0000", "1/0/1/0", "(web) A IN OPT0", formerr, ""},
	{"OPT cut off", "0000", "1/0/0/1", "(web) A IN 00 0029 04d0 0000", formerr, ""},
	{"OPT shorter than said", "0000", "1/0/0/1", "(web) A IN OPT 00000000 0008 0064 0000", formerr, ""},
	{"OPT not counted", "0000", "1/0/0/0", "(web) A IN OPT0", formerr, ""},
	{"OPT missing", "0000", "1/0/0/1", "(web) A IN", formerr, ""},
	{"octets behind OPT", "0000", "1/0/0/1", "(web) A IN OPT0 00", formerr, ""},
	{"OPT, then TSIG", "0000", "1/0/0/2", "(web) A IN OPT0 TSIG", ednsOK, ""},
	{"another additional record", "0000", "1/0/0/1", "(web) A IN c00c A IN 00000000 0004 01020304", plainOK, ""},
	{"an additional record of no sense", "0000", "1/0/0/1", "(web) A IN c00c A IN 00000000 0001 01", plainOK, ""},
	{"an owner with a label of 64", "0000", "1/0/0/1", "(web) A IN 40" + strings.Repeat("61", 64) + "00 A IN 00000000 0000", formerr, ""},
	{"an owner of 256 octets", "0000", "1/0/0/1", "(web) A IN (256) A IN 00000000 0000", formerr, ""},
	{"an owner with a label type of old", "0000", "1/0/0/1", "(web) A IN 80 61 00 A IN 00000000 0000", formerr, ""},
	{"three additional records", "0000", "1/0/0/3", "(web) A IN OPT0 TSIG TSIG", "FORMERR 0/0/0/1 edns", ""},
	{"an answer", "0000", "1/1/0/0", "(web) A IN c00c A IN 00000000 0004 01020304", formerr, ""},
	{"two authority records", "0000", "1/0/2/0", "(web) A IN TSIG TSIG", formerr, ""},
	{"65535 additional records", "0000", "1/0/0/65535", "(web) A IN OPT0", formerr, ""},
}
