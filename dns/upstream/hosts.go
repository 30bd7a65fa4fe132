package upstream

import (
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/pkg/fileversion"
	"muster/dns/internal/wire"
)

// hostsSettleTime is how long an entry must be missing from the hosts file before it is removed. A script may be
// rewriting the file, and an upstream may have other addresses for its names.
//
// Each entry has its own wait. With one wait for the file, a file that changes every 3 s would never lose an entry.
const hostsSettleTime = 5 * time.Second

// hosts is what a hosts file says. Its keys are lower-case names in wire format. It is immutable, and nil has no names.
type hosts struct {
	addrs    map[string][]netip.Addr
	pointers map[string]string // the first name of each address, by its reverse name
	// missingSince holds the entries that are still answered, although the text has lost them.
	missingSince map[hostsEntry]time.Time

	text    string
	version fileversion.Version
	err     error // why the file cannot be read
}

// hostsEntry is one address of a name. Without an address, it is the pointer at a reverse name.
type hostsEntry struct {
	name string
	addr netip.Addr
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

// readHosts returns the names of a hosts file, which are those from before if the file is unchanged. They also stay
// while it cannot be read, because an editor may be replacing it. An entry stays until it has been missing for settle.
func (r *Resolver) readHosts(path string, before *hosts, settle time.Duration) *hosts {
	if path == "" {
		return nil
	}
	if before == nil {
		before = &hosts{}
	}
	settled := len(before.missingSince) == 0

	var version fileversion.Version
	if info, err := os.Stat(path); err == nil { // readText reports the error
		if settled && before.version.Matches(info) {
			return before
		}
		version = fileversion.Of(info)
	}

	text, err := readText(path)
	if err != nil {
		if before.err == nil {
			r.log.Warn("cannot read the hosts file, and keeps trying", "file", path, "error", err, "kept", len(before.addrs))
		}
		return &hosts{addrs: before.addrs, pointers: before.pointers, missingSince: before.missingSince, err: err}
	}

	sameText := before.err == nil && text == before.text
	if sameText && settled {
		return &hosts{addrs: before.addrs, pointers: before.pointers, text: text, version: version}
	}

	h, skipped := parseHosts(text)
	if !sameText && len(skipped) > 0 {
		r.log.Warn("hosts file has words that are no address or name, and they are skipped",
			"file", path, "count", len(skipped), "first", skipped[0])
	}

	h.text = text
	h.version = version
	h.keepMissing(before, settle)
	return h
}

// keepMissing takes over the entries that have been missing for less than settle. A name with a new address has been
// edited, so it loses its old addresses at once.
func (h *hosts) keepMissing(before *hosts, settle time.Duration) {
	now := time.Now()
	h.missingSince = map[hostsEntry]time.Time{}

	keep := func(entry hostsEntry) bool {
		since, wasMissing := before.missingSince[entry]
		if !wasMissing {
			since = now
		}
		if now.Sub(since) >= settle {
			return false
		}

		h.missingSince[entry] = since
		return true
	}

	for name, had := range before.addrs {
		isNew := func(addr netip.Addr) bool { return !slices.Contains(had, addr) }
		if slices.ContainsFunc(h.addrs[name], isNew) {
			continue
		}

		for _, addr := range had {
			if !slices.Contains(h.addrs[name], addr) && keep(hostsEntry{name, addr}) {
				h.addrs[name] = append(h.addrs[name], addr)
			}
		}
	}

	for reverse, name := range before.pointers {
		if h.pointers[reverse] == "" && keep(hostsEntry{name: reverse}) {
			h.pointers[reverse] = name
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
