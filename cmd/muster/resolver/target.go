package resolver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/stats"
	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console"
)

// dnsSettings holds an agent's DNS settings. Exported fields are keys of DebugConfig in /v1/agent/self.
type dnsSettings struct {
	DNSDomain, DNSAltDomain, DNSRecursorFile   string
	DNSAddrs, DNSRecursors, DNSReverseNetworks []string
	DNSTLSAddrs, DNSHTTPSAddrs, DNSQUICAddrs   []string
	DNSContainerAddrs, DNSRecursorDomains      []string
	DNSPort                                    int
	from                                       string // origin of the settings, for messages

	defaulted bool         // no agent answered, so these are the defaults
	remote    []netip.Addr // the agent's addresses if it runs on another machine

	notListening map[string]string // why, by "PROTOCOL ADDRESS"
}

// target builds the target from the flags, and asks the agent for what they leave out. d records the origin.
func (s *commandSet) target(c *cli.Context) (t hostdns.Target, d *dnsSettings, err error) {
	d = &dnsSettings{from: "as stated"}
	if !c.IsSet("domain") || !c.IsSet("dns-addr") {
		if d, err = s.dnsSettings(c); err != nil {
			return t, nil, err
		}
	}
	t.Recursors, t.RecursorFile = d.DNSRecursors, d.DNSRecursorFile
	if c.IsSet("recursor") {
		t.Recursors = c.StringSlice("recursor")
	}
	if t.Zones = c.StringSlice("domain"); !c.IsSet("domain") {
		t.Zones = []string{d.DNSDomain, d.DNSAltDomain}
	}
	for i, z := range t.Zones {
		t.Zones[i] = strings.ToLower(strings.TrimSuffix(z, "."))
	}
	if !c.IsSet("domain") && t.Zones[1] == "" {
		t.Zones = t.Zones[:1]
	}
	t.TLSName = strings.TrimSuffix(c.String("dns-tls-name"), ".")
	if t.Server, err = dnsServer(c, d); err != nil {
		return t, nil, err
	}
	networks := d.DNSReverseNetworks
	if c.IsSet("reverse") {
		networks = c.StringSlice("reverse")
	}
	for _, text := range networks {
		n, err := netip.ParsePrefix(text)
		if err != nil {
			return t, nil, console.Usagef(c, "%q is not a network: %v", text, err)
		}
		t.Reverse = append(t.Reverse, n)
	}
	if err := t.Validate(); err != nil {
		return t, nil, console.Usagef(c, "%v", err)
	}
	return t, d, nil
}

// dnsSettings fetches the settings from the agent. If a local agent does not answer, it returns the defaults.
func (s *commandSet) dnsSettings(c *cli.Context) (*dnsSettings, error) {
	agent, err := s.Agent(c)
	if err != nil {
		return nil, err
	}
	self, err := agent.Self(c.Context)
	if gone, ok := errors.AsType[*client.UnreachableError](err); ok {
		if remote, lookupErr := hostdns.RemoteAddrs(c.Context, agent.Addr()); lookupErr != nil || len(remote) > 0 {
			return nil, err // the defaults apply only to an agent on this machine
		}
		return &dnsSettings{DNSDomain: "consul", DNSAddrs: []string{"udp://127.0.0.1:8600"}, from: "by default, as no agent answers at " + gone.Addr, defaulted: true}, nil
	}
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(self.DebugConfig)
	if err != nil {
		return nil, err
	}
	d := &dnsSettings{from: fmt.Sprintf("as agent %s says", self.Config.NodeName)}
	d.notListening = stats.Values(self.Stats).List(stats.NotListening)
	if err := json.Unmarshal(text, d); err != nil {
		return nil, fmt.Errorf("read the agent's DNS settings: %w", err)
	}
	if d.remote, err = hostdns.RemoteAddrs(c.Context, agent.Addr()); err != nil {
		return nil, fmt.Errorf("find the machine of the agent: %w", err)
	}
	return d, nil
}

// dnsServer returns the address at which this machine can query muster.
func dnsServer(c *cli.Context, d *dnsSettings) (netip.AddrPort, error) {
	if c.IsSet("dns-addr") {
		port := uint16(8600)
		if c.IsSet("dns-tls-name") {
			port = 853
		}
		server, err := parseAddrPort(c.String("dns-addr"), port)
		if err != nil {
			return server, console.Usagef(c, "-dns-addr: %v", err)
		}
		return server, nil
	}
	if c.IsSet("dns-tls-name") {
		return d.serverAt("tcp://", d.DNSTLSAddrs, "DNS over TLS", "ports.dns_tls")
	}
	return d.server()
}

// tlsHint suggests DNS over TLS if the agent is remote and offers it. Otherwise it returns "".
func (d *dnsSettings) tlsHint() string {
	if len(d.remote) == 0 {
		return ""
	}
	at, err := d.serverAt("tcp://", d.DNSTLSAddrs, "", "")
	if err != nil {
		return ""
	}
	return fmt.Sprintf("queries to that machine are not encrypted. Its agent also answers over TLS at %s: add -dns-tls-name and the name in its certificate", at)
}

// server returns one of the agent's plain DNS addresses. It prefers loopback, unless the agent is remote.
func (d *dnsSettings) server() (netip.AddrPort, error) {
	return d.serverAt("udp://", d.DNSAddrs, "DNS", "ports.dns")
}

// serverAt is like server for any protocol. form and key name the protocol and its port setting in errors.
func (d *dnsSettings) serverAt(prefix string, addrs []string, form, key string) (netip.AddrPort, error) {
	var best netip.AddrPort
	loopbackOnly := false
	for _, text := range addrs {
		rest, ours := strings.CutPrefix(text, prefix)
		a, err := netip.ParseAddrPort(rest)
		if !ours || err != nil {
			continue
		}
		switch {
		case a.Addr().IsUnspecified() && len(d.remote) > 0:
			i := slices.IndexFunc(d.remote, func(at netip.Addr) bool { return at.Is4() || a.Addr().Is6() }) // [::] accepts both families
			if i < 0 {
				continue
			}
			a = netip.AddrPortFrom(d.remote[i], a.Port())
		case a.Addr().IsUnspecified():
			a = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), a.Port())
		case a.Addr().IsLoopback() && len(d.remote) > 0:
			loopbackOnly = true
			continue
		}
		if !best.IsValid() || a.Addr().IsLoopback() && !best.Addr().IsLoopback() {
			best = a
		}
	}
	switch {
	case !best.IsValid() && loopbackOnly:
		return best, fmt.Errorf("the agent runs on another machine, and answers %s only on its loopback: choose an agent on this machine with -http-addr, or set -dns-addr", form)
	case !best.IsValid():
		return best, fmt.Errorf("the agent has no %s: set %s, or choose another agent with -dns-addr", form, key)
	case best.Port() == 0:
		return best, fmt.Errorf("the agent has no fixed port for %s: set %s, or -dns-addr", form, key)
	}
	return best, nil
}

// parseAddrPort parses an address with an optional port.
func parseAddrPort(text string, port uint16) (netip.AddrPort, error) {
	at, err := netip.ParseAddrPort(text) // try this first: "[fe80::1%eth0]:53" also parses as an address in the zone "eth0]:53"
	if err == nil {
		return at, nil
	}
	if a, e := netip.ParseAddr(strings.Trim(text, "[]")); e == nil {
		return netip.AddrPortFrom(a, port), nil
	}
	return at, err
}

// anchorsTimeout limits the wait for the trust anchors. A plan can be made without them.
const anchorsTimeout = 3 * time.Second

// trustAnchors fetches the trust anchors of the target's zones from the agent. An error means that they are unknown.
func (s *commandSet) trustAnchors(c *cli.Context, t *hostdns.Target) error {
	if c.Bool("no-trust-anchors") {
		return nil
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, anchorsTimeout)
	defer cancel()
	status, err := agent.DNSSEC(ctx, client.Query{Stale: true})
	if err != nil {
		return err
	}
	var anchors []hostdns.Anchor
	for _, z := range status.Zones {
		for _, a := range z.Anchors {
			anchors = append(anchors, hostdns.Anchor{Zone: strings.ToLower(strings.TrimSuffix(z.Name, ".")), DS: a.DS})
		}
	}
	return t.Trust(anchors)
}
