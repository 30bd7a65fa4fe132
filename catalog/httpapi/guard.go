package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/httpapi/internal/endpoint"
)

// hostList holds the names that a Host header may contain. It defends against DNS rebinding: a browser on a hostile
// page still sends that page's name.
type hostList struct {
	names    map[string]bool
	suffixes []string // each starts with a dot
}

// privateSuffixes do not exist in the public DNS, so an outsider cannot point such a name at an agent.
var privateSuffixes = []string{".localhost", ".internal", ".local", ".svc.cluster.local"}

func newHostList(allowed []string) *hostList {
	l := &hostList{names: map[string]bool{}, suffixes: slices.Clone(privateSuffixes)}
	for _, name := range allowed {
		name = catalog.Fold(strings.TrimSuffix(name, "."))
		switch {
		case strings.HasPrefix(name, "."):
			l.suffixes = append(l.suffixes, name)
		case name != "":
			l.names[name] = true
		}
	}
	return l
}

// AllowHosts replaces [Config.AllowedHosts].
func (s *Server) AllowHosts(names []string) { s.hosts.Store(newHostList(names)) }

// permits reports whether a Host header is an IP address, a listed name, or a name without a dot, such as a
// container's. An empty header (HTTP/1.0) is permitted, because browsers never send one.
func (l *hostList) permits(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = catalog.Fold(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	if !strings.Contains(host, ".") && !strings.Contains(host, ":") || l.names[host] {
		return true
	}
	for _, suffix := range l.suffixes {
		if strings.HasSuffix(host, suffix) {
			return true
		}
	}
	_, err := netip.ParseAddr(host)
	return err == nil
}

// Passed returns the handler for requests that other agents forward to the server port, which browsers cannot reach.
// The first agent has already checked Host and Origin by its own rules.
func (s *Server) Passed() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.ServeHTTP(w, endpoint.MarkFromAgent(r))
	})
}

// guard rejects cross-site requests, unknown host names, and whatever the configuration blocks.
func (s *Server) guard(r *http.Request) error {
	if endpoint.FromAgent(r) {
		return nil
	}
	if !endpoint.OverUnixSocket(r) && !s.hosts.Load().permits(r.Host) {
		return endpoint.Errorf(http.StatusMisdirectedRequest,
			"this agent does not answer to the host name %.100q; use an IP address or localhost, or add the name to http_config.allowed_hosts", r.Host)
	}
	if err := s.csrf.Check(r); err != nil {
		return endpoint.Errorf(http.StatusForbidden, "cross-site %s refused", r.Method)
	}
	return s.access.check(r)
}
