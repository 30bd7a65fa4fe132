package httpapi

import (
	"fmt"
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
var privateSuffixes = []string{".localhost", ".internal", ".local", ".home.arpa", ".svc.cluster.local"}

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

// ForwardedHandler returns the handler for requests that other agents forward to the server port, which browsers cannot reach.
// The first agent has already checked Host and Origin by its own rules.
func (s *Server) ForwardedHandler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.ServeHTTP(w, endpoint.MarkFromAgent(r))
	})
}

// guard rejects cross-site requests, unknown host names, and whatever the configuration blocks.
func (s *Server) guard(r *http.Request) error {
	if endpoint.FromAgent(r) {
		return nil
	}

	// A page that rebinds its name to this agent knows no token.
	if !endpoint.OverUnixSocket(r) && !s.hosts.Load().permits(r.Host) && !s.dispatcher.CarriesVerifiedToken(r) {
		s.logRefusedHost(r)
		return endpoint.Errorf(http.StatusMisdirectedRequest,
			"this agent does not answer to the host name %.100q without a token that its ACLs can verify; "+
				"use an IP address or localhost, or add the name to http_config.allowed_hosts", r.Host)
	}

	if err := s.csrf.Check(r); err != nil {
		return errCrossSite(r)
	}
	return s.access.check(r)
}

// logRefusedHost tells the operator what programs such as Prometheus do not show. All names share one throttle, because
// the caller chooses them.
func (s *Server) logRefusedHost(r *http.Request) {
	if suppressed, ok := s.refusedHosts.AllowKey(""); ok {
		s.log.Warn("refused an HTTP request for a host name that http_config.allowed_hosts lacks",
			"host", fmt.Sprintf("%.100s", r.Host), "from", r.RemoteAddr, "suppressed", suppressed)
	}
}

// errCrossSite explains a refused write. Over plain HTTP, browsers send no Sec-Fetch-Site, so Origin is compared with
// Host. The agent's own UI fails that test behind a proxy that replaces Host, as nginx does by default.
func errCrossSite(r *http.Request) error {
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return endpoint.Errorf(http.StatusForbidden, "cross-site %s refused", r.Method)
	}
	return endpoint.Errorf(http.StatusForbidden,
		"cross-site %s refused: Origin %.100q does not match Host %.100q. A proxy must pass Host on: "+
			"give nginx `proxy_set_header Host $http_host;`, and add the proxy's name to http_config.allowed_hosts",
		r.Method, r.Header.Get("Origin"), r.Host)
}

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

// controlPaths are the routes that the control socket serves.
var controlPaths = []string{"/v1/agent/reload", "/v1/health/live", "/v1/health/ready"}

// listenControl binds the control socket. Service managers and health checks use it to reload the agent and to check
// readiness, wherever the API listens. Everything else works without it, so a failure is only logged.
func (s *Server) listenControl() {
	if s.cfg.ControlSocket == "" {
		return
	}
	ln, err := listen(nil, "unix", unixScheme+s.cfg.ControlSocket, SocketFile{})
	if err != nil {
		s.log.Warn("no control socket: reloads and health checks that use it fail", "error", err)
		return
	}
	s.control = append(s.control, ln)
}

// guardControl replaces guard on the control socket. http_config does not restrict the agent's own user.
func guardControl(rt *endpoint.Route) error {
	if rt == nil || !slices.Contains(controlPaths, rt.Template) {
		return endpoint.Errorf(http.StatusForbidden, "the control socket serves only %v", controlPaths)
	}
	return nil
}
