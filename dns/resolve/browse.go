package resolve

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/health"
	"muster/dns/internal/wire"
)

const (
	// maxBrowsed limits the services in an answer to _services. maxBrowsedUDP is the limit over UDP; it is more than
	// fits a reply.
	maxBrowsed, maxBrowsedUDP = 2048, 128
	// maxDescribed is the largest list of instances that gets their SRV and TXT records in the additional section.
	maxDescribed = 16
)

// parseBrowse parses the labels left of _dns-sd._udp.
func parseBrowse(labels []string) request {
	if len(labels) == 0 {
		return request{form: formNonTerminal}
	}
	switch label := catalog.Fold(labels[0]); label {
	case "b", "db", "lb", "_services":
		return request{form: formBrowse, label: label}
	}
	return request{}
}

// browse answers names below _dns-sd._udp: the domain to browse (RFC 6763 section 11) and the list of services, healthy
// or not (section 9).
func (l *lookup) browse(label string, qtype uint16) Answer {
	if qtype != dns.TypePTR && qtype != dns.TypeANY {
		return l.nodata(Reason{Kind: NoSuchType})
	}
	domain := l.name[splitName(l.name)[3].at:] // right of _dns-sd._udp
	targets := []string{domain}
	if label == "_services" {
		targets = nil
		maxAllowed := maxBrowsed
		if l.udp {
			maxAllowed = maxBrowsedUDP
		}
		for _, name := range l.snap.ServiceNames(maxAllowed) {
			if service := "_" + name; len(service) <= wire.MaxLabel && catalog.ValidServiceName(name) == nil {
				targets = append(targets, under(service+"._tcp", domain))
			}
		}
	}
	if len(targets) == 0 && l.snap.denial() != nil {
		return l.nxdomain(Reason{}) // becomes REFUSED
	}
	l.step.ttl(l.nodeTTL, nodeTTLKey)
	return l.ptrAnswer(targets, l.nodeTTL, NoSuchType)
}

// ptrAnswer answers with PTR records in random order.
func (l *lookup) ptrAnswer(targets []string, ttl uint32, otherwise Kind) Answer {
	targets = slices.DeleteFunc(targets, func(t string) bool { return !validName(t) })
	out := make([]dns.RR, len(targets))
	for i, t := range targets {
		out[i] = &dns.PTR{Hdr: header(l.name, dns.TypePTR, ttl), Ptr: t}
	}
	return l.found(l.shuffled(out), otherwise)
}

// browseInstances answers _NAME._tcp.DOMAIN with the names of the healthy instances (RFC 6763 section 4.1). A short
// list also gets additional records (section 12.1).
func (l *lookup) browseInstances(live []candidate, ttl uint32) Answer {
	var names []string
	var extra []dns.RR
	have := map[string]bool{} // two instances may share a target
	for _, c := range live {
		if c.at.none() {
			continue
		}
		name := under(escapeLabel(instanceLabel(c.Instance)), l.name)
		names = append(names, name)
		if len(live) <= maxDescribed {
			for _, rr := range l.describe(name, c) {
				if text := rr.String(); !have[text] {
					have[text] = true
					extra = append(extra, rr)
				}
			}
		}
	}
	a := l.ptrAnswer(names, ttl, NoSuchType)
	if len(a.Answer) > 0 {
		a.Extra = extra
	}
	return a
}

// describe returns the SRV, TXT and address records that a client needs after it has chosen an instance.
func (l *lookup) describe(name string, c candidate) []dns.RR {
	one := l.untraced()
	one.name = name
	ttl := one.serviceTTL(c.Instance.Name, []candidate{c})
	srv := one.srvAnswer([]candidate{c}, ttl)
	return slices.Concat(srv.Answer, []dns.RR{one.attributes(c, ttl)}, srv.Extra)
}

// instance answers the DNS-SD name of one instance.
func (l *lookup) instance(r request, qtype uint16) (a Answer) {
	entries := l.snap.EntriesNamed(r.service, r.label)
	filter := l.tagFilter(entries, r.tag)

	// Whether a guard keeps a critical instance depends on the other instances of its service.
	if slices.ContainsFunc(entries, isGuardedAndCritical) {
		hasTag := filter.matches
		filter.matches = func(e *catalog.Entry) bool { return catalog.EqualFold(instanceLabel(e.Instance), r.label) && hasTag(e) }
		filter.mismatch = Verdict(health.NotSelected)
		entries = l.snap.Entries(r.service)
	}

	var tally Tally
	live := l.candidates(entries, filter, &tally)
	switch {
	case tally.Total() == 0:
		return l.nxdomain(Reason{Kind: UnknownInstance, Subject: r.label})
	case len(live) == 0:
		return l.nxdomain(Reason{Kind: Unhealthy, Tally: tally})
	}
	if l.trace != nil {
		defer func() { l.recordVerdicts(live, a.Answer, qtype) }()
	}
	ttl := l.serviceTTL(r.service, live)
	switch {
	case qtype == dns.TypeSRV:
		return l.srvAnswer(live, ttl)
	case qtype == dns.TypeTXT, qtype == dns.TypeANY: // ANY gets one RRset (RFC 8482)
		return l.found([]dns.RR{l.attributes(live[0], ttl)}, NoSuchType)
	}
	return l.nodata(Reason{Kind: NoSuchType})
}

// attributes returns an instance's DNS-SD TXT record (RFC 6763 section 6). It holds the meta keys that are enabled for
// DNS, or one empty string.
func (l *lookup) attributes(c candidate, ttl uint32) dns.RR {
	t := &dns.TXT{Hdr: header(l.name, dns.TypeTXT, ttl)}
	for _, key := range slices.Sorted(maps.Keys(c.Instance.Meta)) {
		text := key + "=" + c.Instance.Meta[key]
		if l.sharesMeta(key) && attributeKey(key) && len(text) <= 255 {
			t.Txt = append(t.Txt, strings.ReplaceAll(text, `\`, `\\`)) // miekg/dns expects escapes
		}
	}
	if len(t.Txt) == 0 {
		t.Txt = []string{""}
	}
	return t
}

// attributeKey reports whether RFC 6763 section 6.4 allows a key.
func attributeKey(key string) bool {
	return key != "" && !strings.ContainsFunc(key, func(r rune) bool { return r < ' ' || r > '~' || r == '=' })
}

// instanceLabel returns an instance's DNS-SD label, ID.NODE. A label that is too long is cut and ends in a hash.
func instanceLabel(i *catalog.Instance) string {
	text := i.ID + "." + i.Node
	if len(text) <= wire.MaxLabel {
		return text
	}
	sum := sha256.Sum256([]byte(text))
	tail := "-" + hex.EncodeToString(sum[:4])
	return strings.ToValidUTF8(text[:wire.MaxLabel-len(tail)], "") + tail
}

// escapeLabel returns a label in presentation format (RFC 1035 section 5.1), escaped as miekg/dns does when it unpacks
// a name.
func escapeLabel(text string) string {
	if !strings.ContainsFunc(text, func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`.'@;()"\`, c) }) {
		return text
	}
	var b strings.Builder
	for i := range len(text) {
		switch c := text[i]; {
		case strings.IndexByte(`. '@;()"\`, c) >= 0:
			b.WriteByte('\\')
			b.WriteByte(c)
		case c < ' ' || c > '~':
			fmt.Fprintf(&b, "\\%03d", c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// ServiceNames returns up to limit distinct service names.
func (r reader) ServiceNames(limit int) []string {
	maxAllowed := limit
	if !r.Unrestricted() {
		maxAllowed = math.MaxInt // the limit applies after ACL filtering
	}
	names, queryIndex := r.snap.ServiceNames(maxAllowed)
	r.watch(queryIndex.Changed)
	names = r.services(names)
	return names[:min(len(names), limit)]
}

// EntriesNamed returns the instances of a service with a DNS-SD label. There are several only if DNS cannot tell them
// apart.
func (r reader) EntriesNamed(service, label string) []catalog.Entry {
	if !r.require(acl.Service, service) {
		return nil
	}
	r.watch(r.snap.ServiceIndex(service).Changed)
	named := slices.DeleteFunc(r.snap.InstancesOf(service), func(i *catalog.Instance) bool {
		return !catalog.EqualFold(instanceLabel(i), label)
	})
	return r.translated(r.entries(service, r.snap.EntriesOf(named)))
}
