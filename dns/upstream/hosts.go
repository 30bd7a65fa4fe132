package upstream

import (
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
)

// hostsSettleTime is how long the hosts file must stay the same before it removes anything. A script may be rewriting
// it, and an upstream may have other addresses for its names.
const hostsSettleTime = 5 * time.Second

// hosts is what a hosts file says. Its keys are lower-case names in wire format. It is immutable, and nil has no names.
type hosts struct {
	addrs    map[string][]netip.Addr
	pointers map[string]string // the first name of each address, by its reverse name
	file     os.FileInfo       // when it was read; nil if that failed
	err      error
	text     string
	since    time.Time // when the file got that text
	keeps    bool      // it has entries that the text has lost
}

// answer answers A, AAAA and PTR questions. A name without an address of the type has none: the upstream's would lead
// programs past the file. The TTL is 0, so that an edit takes effect at once.
func (h *hosts) answer(q Question) (*dns.Msg, bool) {
	if h == nil {
		return nil, false
	}
	if addrs := h.addrs[string(q.name)]; addrs != nil && (q.qtype == dns.TypeA || q.qtype == dns.TypeAAAA) {
		records := addressRecords(q, 0, addrs...)
		rand.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] }) // many programs use only the first
		return &dns.Msg{Answer: records}, true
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
// it cannot be read, because an editor may be replacing it. Names that the file has lost stay until it is as old as settle.
func (r *Resolver) readHosts(path string, before *hosts, settle time.Duration) *hosts {
	if path == "" {
		return nil
	}
	if before == nil {
		before = &hosts{}
	}
	info, err := os.Stat(path)
	if err == nil && !before.keeps && sameVersion(before.file, info) {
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
	h.file, h.text, h.since = info, text, time.Now()
	if before.file != nil && text == before.text {
		h.since = before.since
	} else if len(skipped) > 0 {
		r.log.Warn("hosts file has words that are no address or name, and they are skipped", "file", path, "count", len(skipped), "first", skipped[0])
	}
	if time.Since(h.since) < settle {
		h.keep(before)
	}
	return h
}

func sameVersion(was, now os.FileInfo) bool {
	return was != nil && os.SameFile(was, now) && was.ModTime().Equal(now.ModTime()) && was.Size() == now.Size()
}

// keep takes over the names that have only lost addresses. A name with a new address has been edited.
func (h *hosts) keep(before *hosts) {
	for name, had := range before.addrs {
		has := h.addrs[name]
		if len(has) < len(had) && !slices.ContainsFunc(has, func(a netip.Addr) bool { return !slices.Contains(had, a) }) {
			h.addrs[name], h.keeps = had, true
		}
	}
	for reverse, name := range before.pointers {
		if h.pointers[reverse] == "" {
			h.pointers[reverse], h.keeps = name, true
		}
	}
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

// HostsFileError returns why the hosts file cannot be read, or nil.
func (r *Resolver) HostsFileError() error {
	if h := r.routes.Load().hosts; h != nil {
		return h.err
	}
	return nil
}
