package dns

import (
	"github.com/miekg/dns"

	"muster/dns/internal/wire"
)

// marksTruncation reports whether an unsigned UDP reply gets TC if only a part of its records fits. rd is the query's
// flag of that name.
func (s *settings) marksTruncation(qtype uint16, rd bool, e *wire.EDNS) bool {
	return s.cfg.EnableTruncate && !isHAProxyAddressQuery(qtype, rd, e)
}

// isHAProxyAddressQuery reports whether a query asks for addresses as HAProxy does with its defaults.
//
// HAProxy drops a reply with TC unless it asked for SRV records, and it never retries over TCP. So with TC, it loses all
// servers when a service gets its 30th address. Other clients need TC to fetch the whole set. The test is therefore as
// narrow as HAProxy's query allows: most stub resolvers send no EDNS or a larger size, and caches add DO or a cookie.
func isHAProxyAddressQuery(qtype uint16, rd bool, e *wire.EDNS) bool {
	if qtype != dns.TypeA && qtype != dns.TypeAAAA {
		return false
	}

	return e.Size == wire.MinUDPSize && rd && !e.DO && !e.HasOptions
}
