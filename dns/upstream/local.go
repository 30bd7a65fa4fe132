package upstream

import (
	"bytes"
	"errors"
	"iter"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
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

// hosts is what a hosts file says. Its keys are lower-case names in wire format. It is immutable, and nil has no names.
type hosts struct {
	addrs    map[string][]netip.Addr
	pointers map[string]string // the first name of each address, by its reverse name
	file     os.FileInfo       // when it was read; nil if that failed
	err      error
}

// answer answers A, AAAA and PTR questions. A name without an address of the type has none: the upstream's would lead
// programs past the file. The TTL is 0, so that an edit takes effect at once.
func (h *hosts) answer(q Question) (*dns.Msg, bool) {
	if h == nil {
		return nil, false
	}
	if addrs := h.addrs[string(q.name)]; addrs != nil && (q.qtype == dns.TypeA || q.qtype == dns.TypeAAAA) {
		return &dns.Msg{Answer: addressRecords(q, 0, addrs...)}, true
	}
	if name := h.pointers[string(q.name)]; name != "" && q.qtype == dns.TypePTR {
		return &dns.Msg{Answer: []dns.RR{&dns.PTR{Hdr: q.header(0), Ptr: name}}}, true
	}
	return nil, false
}

// has reports whether the file may answer a name.
func (h *hosts) has(name []byte) bool {
	return h != nil && (h.addrs[string(name)] != nil || h.pointers[string(name)] != "")
}

// readHosts returns the names of a hosts file, which are those from before if the file is unchanged. They also stay while
// it cannot be read, because an editor may be replacing it.
func (r *Resolver) readHosts(path string, before *hosts) *hosts {
	if path == "" {
		return nil
	}
	if before == nil {
		before = &hosts{}
	}
	info, err := os.Stat(path)
	if was := before.file; err == nil && was != nil && os.SameFile(was, info) && was.ModTime().Equal(info.ModTime()) && was.Size() == info.Size() {
		return before
	}
	text, err := readText(path)
	if err != nil {
		if before.err == nil {
			r.log.Warn("cannot read the hosts file, and keeps trying", "file", path, "error", err, "kept", len(before.addrs))
		}
		return &hosts{addrs: before.addrs, pointers: before.pointers, err: err}
	}
	h, skipped := parseHosts(text)
	if h.file = info; len(skipped) > 0 {
		r.log.Warn("hosts file has words that are no address or name, and they are skipped", "file", path, "count", len(skipped), "first", skipped[0])
	}
	return h
}

// parseHosts parses lines of an address and its names. It also returns the words that it cannot use.
func parseHosts(text string) (h *hosts, skipped []string) {
	h = &hosts{addrs: map[string][]netip.Addr{}, pointers: map[string]string{}}
	for words := range wordsByLine(text, "#") {
		addr, err := netip.ParseAddr(words[0])
		if err != nil || addr.Zone() != "" {
			skipped = append(skipped, words[0])
			continue
		}
		addr = addr.Unmap()
		reverse, _ := dns.ReverseAddr(addr.String()) // it is an address
		pointer, _ := wireName(reverse)
		for _, word := range words[1:] {
			name, err := wireName(dns.Fqdn(word))
			if err != nil || len(name) > wire.MaxName {
				skipped = append(skipped, word)
				continue
			}
			if lowerName(name); !slices.Contains(h.addrs[string(name)], addr) {
				h.addrs[string(name)] = append(h.addrs[string(name)], addr)
			}
			if h.pointers[string(pointer)] == "" {
				h.pointers[string(pointer)] = dns.Fqdn(word)
			}
		}
	}
	return h, skipped
}

// readText reads a regular file, without the byte order mark that some editors write.
func readText(path string) (string, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return "", errors.New("is not a regular file")
	}
	text, err := os.ReadFile(path)
	return string(bytes.TrimPrefix(text, []byte("\ufeff"))), err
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
