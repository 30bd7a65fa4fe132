package address

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"

	"muster/cmd/internal/config"
	"muster/cmd/internal/tools/hostdns"
)

// PortHint adds advice to a listen error: which process has the port, and which flag sets it.
func PortHint(err error, ports config.Ports) error {
	failed, _ := errors.AsType[*net.OpError](err)
	switch {
	case failed == nil || failed.Addr == nil:
		return err
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("%w (ports below 1024 need a privilege: run `setcap cap_net_bind_service=+ep` on the binary, "+
			"or give the systemd unit AmbientCapabilities=CAP_NET_BIND_SERVICE)", err)
	case !errors.Is(err, syscall.EADDRINUSE):
		return err
	}
	at, parseErr := netip.ParseAddrPort(failed.Addr.String())
	if parseErr != nil { // a unix socket, or the wildcard address
		_, port, _ := net.SplitHostPort(failed.Addr.String())
		if at, parseErr = netip.ParseAddrPort("[::]:" + port); parseErr != nil {
			return err
		}
	}
	owner := portOwner(failed.Net, at)
	hint := fmt.Sprintf("port %d is in use by %s: stop it, or set another port with %s", at.Port(), owner, portFlag(failed.Net, int(at.Port()), ports))
	if at.Port() == 53 {
		hint += "; systemd-resolved frees port 53 with DNSStubListener=no in /etc/systemd/resolved.conf"
	}
	return fmt.Errorf("%s: %w", hint, err)
}

// portOwner names the process that is bound to an address, if the system reveals it.
func portOwner(network string, at netip.AddrPort) string {
	all, err := hostdns.Listeners(at.Port())
	if err != nil {
		return "another process"
	}
	for _, l := range all {
		if l.Blocks(network[:3], at) {
			return l.String()
		}
	}
	return "another process"
}

// portFlag returns the flag that sets a port.
func portFlag(network string, port int, p config.Ports) string {
	if port == p.DNSQUIC && strings.HasPrefix(network, "udp") { // DNS over TLS usually has the same port number on TCP
		return "-dns-quic-port"
	}
	for _, f := range []struct {
		port int
		flag string
	}{
		{p.DNS, "-dns-port"}, {p.DNSTLS, "-dns-tls-port"}, {p.DNSHTTPS, "-dns-https-port"}, {p.HTTP, "-http-port"}, {p.HTTPS, "-https-port"}, {p.Server, "-server-port"},
		{p.SerfLAN, "-serf-lan-port"}, {p.SerfWAN, "-serf-wan-port"},
	} {
		if f.port == port {
			return f.flag
		}
	}
	return "its address in the configuration"
}
