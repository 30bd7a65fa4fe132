package httpapi

import (
	"muster/catalog/httpapi/internal/endpoint"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// access restricts what clients of this agent's own listeners may do. Forwarded requests skip it, because the first
// agent has applied its own rules.
type access struct {
	blocked []string       // path prefixes that are never served; see Config.BlockedPaths
	writers []netip.Prefix // networks that may write; empty: all
}

// check returns an error if the request must not be served.
func (a *access) check(r *http.Request) error {
	path := r.URL.Path
	plain := path // "/v1/kv//a" can return the key "a"
	if key, ok := strings.CutPrefix(path, "/v1/kv/"); ok {
		plain = "/v1/kv/" + strings.TrimLeft(key, "/")
	}
	for _, prefix := range a.blocked {
		if hasPathPrefix(path, prefix) || hasPathPrefix(plain, prefix) {
			return endpoint.Errorf(http.StatusForbidden, "this path is blocked by the agent's configuration (http_config.block_endpoints)")
		}
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead && !a.mayWrite(r) {
		return endpoint.Errorf(http.StatusForbidden, "writes are not accepted from here (http_config.allow_write_http_from)")
	}
	return nil
}

// hasPathPrefix compares a decoded path the way its names are matched: keys exactly, everything else ignoring case.
func hasPathPrefix(path, prefix string) bool {
	if len(path) < len(prefix) {
		return false
	}
	begin := path[:len(prefix)]
	return begin == prefix || !strings.HasPrefix(prefix, "/v1/kv/") && strings.EqualFold(begin, prefix)
}

// mayWrite reports whether the client's address may write. A unix socket always may, because its file mode controls
// access.
func (a *access) mayWrite(r *http.Request) bool {
	if len(a.writers) == 0 || endpoint.OverUnixSocket(r) {
		return true
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	addr := from.Addr().Unmap().WithZone("")
	return slices.ContainsFunc(a.writers, func(network netip.Prefix) bool {
		return network.Contains(addr) || addr.IsLoopback() && network.Contains(otherLoopback(addr))
	})
}

// otherLoopback returns the loopback address of the other IP family. A local program may connect over either.
func otherLoopback(a netip.Addr) netip.Addr {
	if a.Is4() {
		return netip.IPv6Loopback()
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}
