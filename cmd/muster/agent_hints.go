package main

import (
	"fmt"
	"net"
	"net/netip"
	"strings"

	"muster/cmd/internal/config"
)

// listenerAddrs gives the addresses that a running agent listens on.
type listenerAddrs interface {
	DNSAddrs() []netip.AddrPort
	HTTPAddrs() []net.Addr
}

// printHints prints commands that a new user can try against the agent.
func (s *commandSet) printHints(a listenerAddrs, cfg *config.Config) {
	service := "consul" // the servers' own service always exists
	if len(cfg.Services) > 0 {
		service = cfg.Services[0].Name
	}
	var lines []string
	if dns := a.DNSAddrs(); len(dns) > 0 {
		name := service + ".service." + strings.TrimSuffix(cfg.DNS.Domain, ".")
		dig := fmt.Sprintf("dig @%s -p %d %s", localAddr(dns[0]).Addr(), dns[0].Port(), name)
		lines = append(lines, dig, dig+" SRV")
	}
	http := ""
	for _, addr := range a.HTTPAddrs() {
		if tcp, ok := addr.(*net.TCPAddr); ok && http == "" {
			http = "http://" + localAddr(tcp.AddrPort()).String()
		}
	}
	if http != "" {
		lines = append(lines, "curl "+http+"/v1/health/service/"+service)
	}
	if len(lines) > 0 {
		fmt.Fprintf(s.Stdout, "\nmuster is running. Try in another terminal:\n\n    %s\n\n", strings.Join(lines, "\n    "))
	}
	if http == "" {
		return
	}
	if cfg.UI {
		fmt.Fprintf(s.Stdout, "UI:      %s/ui/\n", http)
	}
	fmt.Fprintf(s.Stdout, "Metrics: %s/metrics\n\n", http)
}

// localAddr replaces a wildcard address by loopback, because a browser cannot open 0.0.0.0.
func localAddr(at netip.AddrPort) netip.AddrPort {
	if !at.Addr().IsUnspecified() {
		return at
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), at.Port())
}
