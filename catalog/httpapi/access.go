package httpapi

import (
	"muster/catalog/httpapi/internal/endpoint"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// access is what clients of this agent's own addresses may do. Who passes requests on between
// agents is not asked: it judged them by its own.
type access struct {
	blocked []string       // prefixes of paths that nobody is served; see Config.BlockedPaths
	writers []netip.Prefix // where writes may come from; none: from anywhere
}

// refuse says why a request is not served; nil: it is.
func (a *access) refuse(r *http.Request) error {
	path := r.URL.Path
	plain := path // "/v1/kv//a" may find the key "a", see orWithoutSlash
	if key, ok := strings.CutPrefix(path, "/v1/kv/"); ok {
		plain = "/v1/kv/" + strings.TrimLeft(key, "/")
	}
	for _, prefix := range a.blocked {
		if begins(path, prefix) || begins(plain, prefix) {
			return endpoint.Errorf(http.StatusForbidden, "this path is blocked by the agent's configuration (http_config.block_endpoints)")
		}
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead && !a.mayWrite(r) {
		return endpoint.Errorf(http.StatusForbidden, "writes are not accepted from here (http_config.allow_write_http_from)")
	}
	return nil
}

// begins compares a path as the names in it are read: decoded, and those of nodes and services in
// any case, keys as they are.
func begins(path, prefix string) bool {
	if len(path) < len(prefix) {
		return false
	}
	begin := path[:len(prefix)]
	return begin == prefix || !strings.HasPrefix(prefix, "/v1/kv/") && strings.EqualFold(begin, prefix)
}

// mayWrite reports whether writes are accepted from where a request comes from. Who may use a unix
// socket is said by the mode of its file.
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

// otherLoopback is the loopback address of the other family: a program of this host may connect to either.
func otherLoopback(a netip.Addr) netip.Addr {
	if a.Is4() {
		return netip.IPv6Loopback()
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}
