package probes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"strings"
	"syscall"

	"muster/catalog"
)

// maxHops is how many redirects a probe follows.
const maxHops = 10

// follows reports whether a check's redirects are followed: as in Consul, unless its owner says otherwise or expects one.
func follows(def *catalog.CheckDefinition) bool {
	if def.DisableRedirects || def.FollowRedirects != nil {
		return !def.DisableRedirects && *def.FollowRedirects
	}
	return !expectations(def).expectsRedirect()
}

func (a answer) expectsRedirect() bool {
	for code := 300; code < 400; code++ {
		if a.codes.Has(code) {
			return true
		}
	}
	return false
}

// hops sends the first request of a probe to the check's target. It sends redirected requests only
// where [hop.leadsTo] allows.
type hops struct {
	def   *catalog.CheckDefinition
	guard guard
	first *http.Transport
	later *http.Transport    // made for the first redirect
	at    func(net.Conn) hop // whom a connection leads to
}

// redirected returns the transport of requests that a redirect leads to.
func (h *hops) redirected() *http.Transport {
	if h.later != nil {
		return h.later
	}
	h.later = newTransport(h.def, h.guard)
	h.later.DialContext = h.dialer().DialContext
	target, err := url.Parse(h.def.HTTP)
	if err != nil {
		panic(err) // the definition is valid
	}
	h.later.DialTLSContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		def := *h.def
		if host, _, err := net.SplitHostPort(address); err != nil || !strings.EqualFold(host, target.Hostname()) {
			def.TLSServerName, def.TLSCertFile, def.TLSKeyFile = "", "", "" // they belong to the check's own target
		}
		return dialTLS(ctx, h.dialer(), &def, address, protocols(&def)...)
	}
	return h.later
}

// close ends a dial of a redirected request that outlives the probe.
func (h *hops) close() {
	if h.later != nil {
		h.later.CloseIdleConnections()
	}
}

// dialer asks for every address, like that of the guard, whether the redirect may lead there.
func (h *hops) dialer() *net.Dialer {
	d := h.guard.dialer()
	control := d.Control
	d.Control = nil
	d.ControlContext = func(ctx context.Context, network, address string, c syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		if err := ctx.Value(hopKey{}).(hop).leadsTo(to.Addr()); err != nil || control == nil {
			return err
		}
		return control(network, address, c)
	}
	return d
}

// hopKey marks the context of a request with the hop that its redirect came from.
type hopKey struct{}

// RoundTrip implements http.RoundTripper.
func (h *hops) RoundTrip(r *http.Request) (*http.Response, error) {
	trail := r.Context().Value(trailKey{}).(*trail)
	ctx := httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { trail.last = h.at(c.Conn) }})
	if r.Response == nil {
		return h.first.RoundTrip(r.WithContext(ctx))
	}
	return h.redirected().RoundTrip(r.WithContext(context.WithValue(ctx, hopKey{}, trail.last)))
}

// trailKey marks the context of a probe with its trail.
type trailKey struct{}

// trail is where a probe has come to.
type trail struct{ last hop }

// hop is an address that answered a probe.
type hop struct {
	addr netip.Addr
	here bool // on this machine
}

// hopOf tells whom a connection leads to. One from an address to itself does not leave the machine.
func hopOf(c net.Conn) hop {
	to, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	from, _ := netip.ParseAddrPort(c.LocalAddr().String())
	a := to.Addr().Unmap()
	return hop{addr: a, here: a.IsLoopback() || a.IsValid() && a == from.Addr().Unmap()}
}

// leadsTo returns why a redirect must not lead from here to an address. What a check prints stands in the catalog for
// everyone to read, so its target must not choose to show what only this machine can see.
func (h hop) leadsTo(to netip.Addr) error {
	to = to.Unmap().WithZone("")
	what := catalog.RestrictedAddress(to, nil)
	if what == "" || to == h.addr.WithZone("") || h.here && (to.IsLoopback() || to.IsUnspecified()) {
		return nil
	}
	return fmt.Errorf("redirect not followed: %v is %s", to, what)
}

// checkRedirect is an http.Client's CheckRedirect.
func checkRedirect(r *http.Request, before []*http.Request) error {
	switch {
	case r.URL.Scheme != "http" && r.URL.Scheme != "https":
		return fmt.Errorf("redirect not followed: scheme %q is neither http nor https", r.URL.Scheme)
	case len(before) >= maxHops:
		return errors.New("stopped after 10 redirects")
	}
	return nil
}
