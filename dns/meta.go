package dns

import (
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
)

// rawPrefix marks meta keys whose value becomes the TXT record without the key. It is case-insensitive.
const rawPrefix = "rfc1035-"

// metaTXT returns a TXT record for each wanted meta key, sorted by key.
func metaTXT(owner string, meta map[string]string, ttl uint32, want func(string) bool) []dns.RR {
	var out []dns.RR
	for _, k := range slices.Sorted(maps.Keys(meta)) {
		if want(k) {
			out = append(out, &dns.TXT{Hdr: header(owner, dns.TypeTXT, ttl), Txt: TXTStrings(metaText(k, meta[k]))})
		}
	}
	return out
}

func everyKey(string) bool { return true }

// metaText formats a meta pair for a TXT record.
func metaText(key, value string) string {
	if len(key) >= len(rawPrefix) && catalog.EqualFold(key[:len(rawPrefix)], rawPrefix) {
		return value
	}
	return rfc1464Key(key) + "=" + strings.ReplaceAll(value, "`", "``")
}

// rfc1464Key escapes an attribute name (RFC 1464 section 2): '`' and '=' anywhere, and blanks at either end.
func rfc1464Key(key string) string {
	inner := strings.Trim(key, " \t")
	lead := key[:len(key)-len(strings.TrimLeft(key, " \t"))]
	trail := key[len(lead)+len(inner):]
	var b strings.Builder
	quote := func(s, special string) {
		for i := range len(s) {
			if strings.IndexByte(special, s[i]) >= 0 {
				b.WriteByte('`')
			}
			b.WriteByte(s[i])
		}
	}
	quote(lead, " \t")
	quote(inner, "`=")
	quote(trail, " \t")
	return b.String()
}

// instanceTXT returns the TXT records of a service: the distinct meta pairs that are enabled for DNS.
func (l *lookup) instanceTXT(live []candidate, ttl uint32) []dns.RR {
	var out []dns.RR
	seen := map[string]bool{}
	for _, c := range live {
		for _, rr := range metaTXT(l.name, c.Instance.Meta, ttl, l.sharesMeta) {
			if key := rr.String(); !seen[key] {
				seen[key] = true
				out = append(out, rr)
			}
		}
	}
	return out
}

// sharesMeta reports whether Config.ServiceMetaTXT includes a key.
func (l *lookup) sharesMeta(key string) bool {
	return slices.ContainsFunc(l.metaKeys, func(k string) bool {
		if prefix, ok := strings.CutSuffix(k, "*"); ok {
			return strings.HasPrefix(key, prefix)
		}
		return k == key
	})
}
