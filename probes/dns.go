package probes

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
)

// maxUDPReply is the read buffer for UDP. Queries carry no EDNS, so only a server that ignores the 512-byte limit fills it.
const maxUDPReply = 4096

// openDNS prepares a DNS check. It keeps no state between probes.
func openDNS(_ *catalog.CheckDefinition, policy *egress) (probe, func()) {
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		return probeDNS(ctx, def, policy)
	}, func() {}
}

// probeDNS sends one query over UDP, repeats it over TCP if the reply is truncated, and evaluates the reply.
func probeDNS(ctx context.Context, def *catalog.CheckDefinition, policy *egress) Result {
	name, typeName := strings.TrimSuffix(def.DNSName, ".")+".", strings.ToUpper(cmp.Or(def.DNSType, "A"))
	qtype := catalog.DNSTypes()[typeName]
	what := fmt.Sprintf("DNS %s %s at %s", name, typeName, def.DNS)
	query := new(dns.Msg).SetQuestion(strings.ReplaceAll(name, `\`, `\\`), qtype) // definitions have no escapes
	reply, err := exchange(ctx, policy, "udp", def.DNS, query)
	if err == nil && reply.Truncated {
		reply, err = exchange(ctx, policy, "tcp", def.DNS, query)
	}
	if err != nil {
		return errorResult(ctx, what, err)
	}
	status, text := evaluateReply(def, qtype, reply)
	return Result{Status: status, Output: what + ": " + text}
}

// exchange sends a query and returns its reply. It skips replies to other queries.
func exchange(ctx context.Context, policy *egress, network, address string, query *dns.Msg) (*dns.Msg, error) {
	raw, err := policy.connect(ctx, policy.dialer(), network, address)
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	defer interruptOnCancel(ctx, raw)()
	conn := &dns.Conn{Conn: raw}
	if err := conn.WriteMsg(query); err != nil {
		return nil, err
	}
	size := maxUDPReply
	if network == "tcp" {
		size = dns.MaxMsgSize
	}
	for buf := make([]byte, size); ; {
		n, err := conn.Read(buf)
		if err != nil {
			return nil, err
		}
		if n < 2 || binary.BigEndian.Uint16(buf) != query.Id {
			continue
		}
		reply, err := unpackReply(buf[:n])
		if err != nil {
			return nil, fmt.Errorf("the answer is no DNS message: %w", err)
		}
		if isReplyTo(reply, query) {
			return reply, nil
		}
	}
}

// unpackReply parses a message. The library accepts a message that ends before its last record, and records without
// data. A server that sends those is not healthy, so both are errors here.
func unpackReply(packet []byte) (*dns.Msg, error) {
	m := new(dns.Msg)
	if err := m.Unpack(packet); err != nil {
		return nil, err
	}
	const firstCount = 4 // offset of QDCOUNT, RFC 1035 section 4.1.1
	for i, n := range []int{len(m.Question), len(m.Answer), len(m.Ns), len(m.Extra)} {
		if n != int(binary.BigEndian.Uint16(packet[firstCount+2*i:])) {
			return nil, errors.New("it has fewer records than its header announces")
		}
	}
	if slices.ContainsFunc(m.Answer, lacksData) {
		return nil, errors.New("a record has no data")
	}
	m.Rcode &= 0xf // the query had no EDNS, so extended codes do not apply
	return m, nil
}

// lacksData reports whether a record ends before the address or name that its type requires.
func lacksData(rr dns.RR) bool {
	switch rr := rr.(type) {
	case *dns.A, *dns.AAAA, *dns.CNAME, *dns.NS, *dns.PTR:
		return rr.Header().Rdlength == 0
	case *dns.MX:
		return rr.Mx == ""
	case *dns.SRV:
		return rr.Target == ""
	case *dns.SOA:
		return rr.Mbox == ""
	}
	return false
}

// isReplyTo reports whether a message with the right ID answers the query. An error reply may omit the question.
func isReplyTo(reply, query *dns.Msg) bool {
	if !reply.Response {
		return false
	}
	if len(reply.Question) == 0 {
		return reply.Rcode != dns.RcodeSuccess
	}
	got, want := reply.Question[0], query.Question[0]
	return len(reply.Question) == 1 && got.Qtype == want.Qtype && got.Qclass == want.Qclass &&
		catalog.EqualFold(unescape(got.Name), unescape(want.Name))
}

// evaluateReply requires the expected rcode and all expected records. If the definition names no rcode, it also
// requires at least one record of the queried type.
func evaluateReply(def *catalog.CheckDefinition, qtype uint16, reply *dns.Msg) (catalog.Status, string) {
	wantRcode, rcode := strings.ToUpper(cmp.Or(def.DNSRcode, "NOERROR")), rcodeName(reply.Rcode)
	var records []string
	for _, rr := range reply.Answer {
		if rr.Header().Rrtype == qtype {
			records = append(records, unescape(recordData(rr)))
		}
	}
	output := rcode
	if len(records) > 0 {
		output += " " + strings.Join(records, ", ")
	}
	if rcode != wantRcode {
		return catalog.Critical, output + "; expected " + wantRcode
	}
	for _, want := range def.DNSRecords {
		if !hasRecord(records, want) {
			return catalog.Critical, fmt.Sprintf("%s; expected %q", output, want)
		}
	}
	if def.DNSRcode == "" && len(records) == 0 {
		return catalog.Critical, output + "; no record of the type"
	}
	return catalog.Passing, output
}

func rcodeName(code int) string {
	for name, number := range catalog.DNSRcodes() {
		if code == int(number) {
			return name
		}
	}
	return fmt.Sprintf("RCODE%d", code)
}

// hasRecord compares record data. It ignores case, a trailing dot, and how an IP address is written.
func hasRecord(records []string, want string) bool {
	if a, err := netip.ParseAddr(want); err == nil {
		want = a.Unmap().String()
	}
	return slices.ContainsFunc(records, func(r string) bool {
		return catalog.EqualFold(strings.TrimSuffix(r, "."), strings.TrimSuffix(want, "."))
	})
}

// recordData formats a record's data as in a zone file, except that TXT strings are joined without quotes.
func recordData(rr dns.RR) string {
	switch rr := rr.(type) {
	case *dns.A:
		return rr.A.String()
	case *dns.AAAA:
		return rr.AAAA.String()
	case *dns.CNAME:
		return rr.Target
	case *dns.NS:
		return rr.Ns
	case *dns.PTR:
		return rr.Ptr
	case *dns.MX:
		return fmt.Sprintf("%d %s", rr.Preference, rr.Mx)
	case *dns.SRV:
		return fmt.Sprintf("%d %d %d %s", rr.Priority, rr.Weight, rr.Port, rr.Target)
	case *dns.SOA:
		return fmt.Sprintf("%s %s %d %d %d %d %d", rr.Ns, rr.Mbox, rr.Serial, rr.Refresh, rr.Retry, rr.Expire, rr.Minttl)
	case *dns.TXT:
		return strings.Join(rr.Txt, "")
	}
	return "(unknown data)"
}

// unescape removes the zone file escapes \X and \DDD that the library adds. Definitions and outputs hold raw bytes.
func unescape(s string) string {
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c != '\\' || i+1 == len(s):
		case i+3 < len(s) && '0' <= s[i+1] && s[i+1] <= '9':
			c = (s[i+1]-'0')*100 + (s[i+2]-'0')*10 + s[i+3] - '0'
			i += 3
		default:
			i++
			c = s[i]
		}
		out = append(out, c)
	}
	return string(out)
}
