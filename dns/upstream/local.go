package upstream

import (
	"errors"
	"iter"
	"net/netip"
	"os"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog/pkg/bom"
)

// specialTTL is the TTL of answers for special names, in seconds. They never change.
const specialTTL = 3600

// Local answers a question that no upstream may get, and names the source of the answer. ok is false for all others.
func (r *Resolver) Local(q Question) (answer *dns.Msg, source string, ok bool) {
	rt := r.routes.Load()
	if answer, ok = rt.hosts.answer(q); ok {
		return answer, "the hosts file " + rt.HostsFile + " has the name", true
	}
	top := topLabel(q.name)
	if string(top) != "localhost" && string(top) != "invalid" && string(top) != "onion" {
		return nil, "", false
	}
	if to := rt.ruleFor(q.name); to != nil && to.domain != "." {
		return nil, "", false
	}
	return specialAnswer(q, string(top)+"."), "names in " + string(top) + " are never forwarded, unless dns_config.recursor_domains has them", true
}

// InHostsFile reports whether the hosts file has a question's name. The name then exists, whatever an upstream says.
func (r *Resolver) InHostsFile(q Question) bool { return r.routes.Load().hosts.has(q.name) }

// topLabel returns the last label of a name. It is empty for the root.
func topLabel(name []byte) (label []byte) {
	for ; name[0] != 0; name = name[1+name[0]:] {
		label = name[1 : 1+name[0]]
	}
	return label
}

// specialAnswer answers a name in localhost or invalid (RFC 6761 sections 6.3 and 6.4), or in onion (RFC 7686).
func specialAnswer(q Question, zone string) *dns.Msg {
	m := new(dns.Msg)
	if zone == "localhost." {
		m.Answer = addressRecords(q, specialTTL, netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback())
	} else {
		m.Rcode = dns.RcodeNameError
	}
	if len(m.Answer) == 0 {
		head := dns.RR_Header{Name: zone, Rrtype: dns.TypeSOA, Class: dns.ClassINET, Ttl: specialTTL}
		m.Ns = []dns.RR{&dns.SOA{Hdr: head, Ns: "localhost.", Mbox: "nobody.invalid.", Serial: 1, Refresh: specialTTL, Retry: specialTTL, Expire: specialTTL, Minttl: specialTTL}}
	}
	return m
}

// header returns the header of a record that answers the question.
func (q Question) header(ttl uint32) dns.RR_Header {
	name, _, _ := dns.UnpackDomainName(q.spelled, 0) // it was packed from a valid name
	return dns.RR_Header{Name: name, Rrtype: q.qtype, Class: dns.ClassINET, Ttl: ttl}
}

// addressRecords returns the records of those addresses that have the question's type.
func addressRecords(q Question, ttl uint32, addrs ...netip.Addr) (records []dns.RR) {
	for _, a := range addrs {
		switch {
		case q.qtype == dns.TypeA && a.Is4():
			records = append(records, &dns.A{Hdr: q.header(ttl), A: a.AsSlice()})
		case q.qtype == dns.TypeAAAA && a.Is6():
			records = append(records, &dns.AAAA{Hdr: q.header(ttl), AAAA: a.AsSlice()})
		}
	}
	return records
}

// readText reads a regular file, without the byte order mark that some editors write. CR also ends a line.
func readText(path string) (string, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return "", errors.New("is not a regular file")
	}
	text, err := os.ReadFile(path)
	return strings.ReplaceAll(bom.Trim(string(text)), "\r", "\n"), err
}

// wordsByLine yields the words of each line that has any. Each character of comment starts a comment, also within a word.
func wordsByLine(text, comment string) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		for line := range strings.Lines(text) {
			if at := strings.IndexAny(line, comment); at >= 0 {
				line = line[:at]
			}
			if words := strings.Fields(line); len(words) > 0 && !yield(words) {
				return
			}
		}
	}
}
