package probes

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
)

// A check's headers and body may hold an API key or a password. A target that redirects to a login page or a status page
// of a third party must not pass them on. So they go only to the check's own names, their subdomains, and the machine
// that has answered the first request.

// publicHeaders follow every redirect. Servers choose their response by them, and they hold no secrets.
var publicHeaders = []string{"User-Agent", "Accept"}

// withheldNote explains why a check may fail after a redirect. It precedes the response, because lists of checks show
// only the first line of an output.
const withheldNote = " (that is another host, so the check's headers and body were not sent; probe it directly if it needs them)"

// onlyMachineKey is the context key of the hop whose machine is the only one that a request may be sent to.
type onlyMachineKey struct{}

var errOtherMachine = errors.New("the address is not on the machine that has answered first")

// sendRedirected sends a request that a redirect has caused, with the check's secrets only if it stays with the target.
func (h *redirectTransport) sendRedirected(r *http.Request, trail *redirectTrail) (*http.Response, error) {
	if !carriesSecrets(r) || isOwnName(h.def, r.URL.Hostname()) {
		return h.redirected().RoundTrip(r)
	}

	// The dialer decides whether it is the same machine, because a separate lookup could return other addresses.
	resp, err := h.redirected().RoundTrip(r.WithContext(context.WithValue(r.Context(), onlyMachineKey{}, trail.first)))
	if !errors.Is(err, errOtherMachine) {
		return resp, err
	}

	trail.withheld = true
	return h.redirected().RoundTrip(withoutSecrets(r))
}

func carriesSecrets(r *http.Request) bool {
	for name := range r.Header {
		if name != "Host" && !slices.Contains(publicHeaders, name) {
			return true
		}
	}
	return r.ContentLength != 0
}

func withoutSecrets(r *http.Request) *http.Request {
	bare := r.Clone(r.Context())
	bare.Body = nil
	bare.GetBody = nil
	bare.ContentLength = 0

	for name := range bare.Header {
		if !slices.Contains(publicHeaders, name) {
			delete(bare.Header, name)
		}
	}
	return bare
}

// isOwnName reports whether a host is one that the check names, or a subdomain of one.
func isOwnName(def *catalog.CheckDefinition, host string) bool {
	host = comparableHost(host)

	return slices.ContainsFunc(namesOf(def), func(own string) bool {
		own = comparableHost(own)
		if host == own {
			return true
		}

		// A short name such as "app" is also a top-level domain, whose subdomains belong to anybody.
		isDomain := strings.Contains(own, ".") && net.ParseIP(own) == nil
		return isDomain && strings.HasSuffix(host, "."+own)
	})
}

// namesOf returns the hosts in a check's URL, its Host header and its tls_server_name.
func namesOf(def *catalog.CheckDefinition) []string {
	var names []string
	if target, err := url.Parse(def.HTTP); err == nil {
		names = append(names, target.Hostname())
	}
	if def.TLSServerName != "" {
		names = append(names, def.TLSServerName)
	}

	for header, values := range def.Header {
		if strings.EqualFold(header, "Host") && len(values) > 0 {
			names = append(names, (&url.URL{Host: values[0]}).Hostname())
		}
	}
	return names
}

func comparableHost(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// has reports whether an address is on the hop's machine. Only for this machine are further addresses known.
func (h hop) has(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	if addr == h.addr.WithZone("") {
		return true
	}
	return h.local && isLocalAddress(addr)
}

func isLocalAddress(addr netip.Addr) bool {
	if addr.IsUnspecified() {
		return true
	}

	local, _ := sockets.IsHostAddr(addr) // without the host's addresses, the secrets stay behind, and the check's output says so
	return local
}
