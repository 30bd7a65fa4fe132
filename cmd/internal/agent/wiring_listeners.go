package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"

	"muster/catalog/httpapi"
	"muster/catalog/httpapi/ui"
	"muster/cmd/internal/agent/internal/apibackend"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/cmd/internal/hostdns"
	"muster/consensus/leader"
	"muster/dns"
	"muster/dns/resolve"
	"muster/dns/server"
	"muster/dns/transfer"
	"muster/dns/update"
)

func (a *Agent) buildDNS(cfg *config.Config) error {
	a.dnsSource = &dnsSource{
		node: a.node, integrity: a.integrity, enforcer: a.enforcer, log: a.logs.With("component", "dns"),
		remote: a.remoteViews,
	}
	deps := server.Deps{Sockets: a.opts.Sockets, Network: a.opts.Network}
	deps.Deps = dns.Deps{Logger: a.logs.With("component", "dns"), Metrics: a.metrics.DNS, Recursor: a.metrics.Recursor, Updates: a.dnsSource.forwardUpdate}
	deps.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		return a.opts.Network.Dial(ctx, new(net.Dialer), network, address)
	}
	if a.node.Replica != nil {
		if err := a.buildTransfer(cfg); err != nil {
			return err
		}
		deps.Transfers = a.transfer
	} else {
		deps.Servers, deps.SignatureFile = dnsServers{a.node}, datadir.Path(cfg.DataDir, "signatures")
	}
	if len(cfg.DNSListen()) == 0 && !cfg.EncryptsDNS() {
		return nil
	}
	var err error
	if a.certs.dns != nil {
		for _, listener := range []struct {
			to        **tls.Config
			protocols []string // ALPN names
		}{{&deps.TLS, []string{"dot"}}, {&deps.HTTPS, []string{"h2", "http/1.1"}}, {&deps.QUIC, []string{"doq"}}} {
			if *listener.to, err = a.certs.dns.DNSConfig(listener.protocols...); err != nil {
				return fmt.Errorf("tls of dns: %w", err)
			}
		}
	}
	if a.dns, err = server.New(a.dnsConfig(cfg), a.dnsSource, deps); err != nil {
		return portHint(err, cfg.Ports)
	}
	a.closers.add("dns", a.dns.Close)
	return nil
}

func (a *Agent) dnsConfig(cfg *config.Config) resolve.Config {
	d := cfg.DNSConfig()
	d.Version = "muster " + a.opts.Version
	return d
}

// buildTransfer builds the zone transfer server. Every server has one, even with DNS or transfers off, because it also
// maintains the zone settings.
func (a *Agent) buildTransfer(cfg *config.Config) (err error) {
	a.transfer, err = transfer.New(a.dnsConfig(cfg), transfer.Deps{
		State: a.node.State, Ready: a.integrity.CanAnswerDNS, Raft: a.node.Forwarder, Network: a.opts.Network,
		Logger: a.logs.With("component", "dns"), Metrics: a.metrics.Secondaries,
	})
	return err
}

// buildUpdater builds the handler of dynamic updates. Every server needs one, even with DNS off, because it may become
// the leader.
func (a *Agent) buildUpdater(cfg *config.Config) error {
	if a.node.Replica == nil {
		return nil
	}
	a.updater = &dns.Updater{State: a.node.State, Raft: a.node.Forwarder, Logger: a.logs.With("component", "dns"), Metrics: a.metrics.Updates}
	if a.dns != nil {
		a.updater.Handler = a.dns.Handler
		return nil
	}
	var err error
	a.updater.Handler, err = dns.NewHandler(a.dnsConfig(cfg), a.dnsSource, dns.Deps{Logger: a.logs.With("component", "dns"), Metrics: a.metrics.DNS})
	return err
}

func (a *Agent) buildHTTP(cfg *config.Config) error {
	sources := &apibackend.Sources{Node: a.node, Store: a.store, External: &a.sources, Started: a.started}
	operator := &apibackend.Operator{Node: a.node, Directory: a.directory, Enforcer: a.enforcer, Leader: func() *leader.Leader { return a.leader }}
	a.reporter = &apibackend.Reporter{
		Build:      apibackend.Build{Version: a.opts.Version, Revision: a.opts.Revision, Date: a.opts.BuildDate},
		Started:    a.started,
		Node:       a.node,
		Integrity:  a.integrity,
		Directory:  a.directory,
		Views:      a.remoteViews,
		Store:      a.store,
		Syncer:     a.syncer,
		Sources:    sources,
		Operator:   operator,
		Transfer:   a.transfer,
		Enforcer:   a.enforcer,
		HTTPSCerts: a.certs.https,
		DNSCerts:   a.certs.dns,
		Metrics:    a.metrics,
		Admission:  a.admission,
	}
	if a.dns != nil {
		a.reporter.DNS = a.dns.Handler
	}
	deps := httpapi.Deps{
		State: a.node.State, Consensus: a.node.Forwarder, Registrations: a.registrar, Agent: &apibackend.Agent{Node: a.node, Reporter: a.reporter, OnReload: a.Reload, OnLeave: a.Leave}, Sources: sources.List, SourceOf: sources.Of,
		Operator: operator, Zones: &apibackend.ZoneSigner{Config: a.config}, Forwarding: apibackend.Forwarding(a.node, a.directory, a.remoteViews), RemoteCatalog: a.remoteViews.Snapshot, Snapshots: a.snapshotter(), Ready: a.node.Ready, NotReady: a.integrity.Unfit,
		Metrics: a.metrics.HTTP, MetricsHandler: a.metrics.Handler(), Series: a.metrics, Logs: a.logs,
		Logger: a.logs.With("component", "http"),
	}
	deps.Enrolment = a.buildEnrolment(operator)
	deps.RecordText, deps.Admission = update.Text, a.admission
	if a.sessions != nil {
		deps.Sessions = a.sessions
	}
	if a.node.Replica != nil {
		deps.Paused, deps.Timeline = a.node.Replica.Paused, a.timeline
	}
	if a.enforcer != nil {
		deps.ACL = apibackend.ACL(a.enforcer, a.node, a.store, a.metrics.ACL)
	} else if a.announced != nil {
		deps.ACL = apibackend.AnnouncedACL(a.announced, a.metrics.ACL)
	}
	if a.dns != nil {
		deps.DNS = &apibackend.Explainer{
			Version: a.opts.Version, Node: a.node, DNS: a.dns, Syncer: a.syncer, Observer: a.observer, Registrations: a.registrar, Sources: sources,
		}
	}
	if cfg.UI {
		deps.UI = ui.Handler(cfg.UIDir)
	}
	var secure *tls.Config
	var err error
	if a.certs.https != nil {
		if secure, err = a.certs.https.HTTPSConfig(); err != nil {
			return fmt.Errorf("https: %w", err)
		}
	}
	if secure == nil && len(cfg.HTTPSListen()) > 0 {
		secure = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return nil, errors.New("no certificate is configured for https")
		}}
	}
	sockets, err := cfg.HTTP.Sockets.File()
	if err != nil {
		return err
	}
	a.http, err = httpapi.New(httpapi.Config{
		SocketFile: sockets, ControlSocket: a.opts.ControlSocket, Network: a.opts.Network,
		Addresses: cfg.HTTPListen(), TLSAddresses: cfg.HTTPSListen(), TLS: secure, HoldTimeout: cfg.RPCHoldTimeout, EnableDebug: cfg.EnableDebug,
		Datacenter: cfg.Datacenter, Node: cfg.NodeName,
		AllowedHosts: allowedHosts(cfg), BlockedPaths: cfg.HTTP.BlockEndpoints, WritesFrom: cfg.HTTP.AllowWriteFrom,
		ResponseHeaders: cfg.HTTP.ResponseHeaders, TranslateWAN: cfg.DNS.TranslateWAN, ConsulVersion: cfg.HTTP.ConsulVersion, MaxConnsPerClient: cfg.Limits.HTTPMaxConnsPerClient,
	}, deps)
	if err != nil {
		return portHint(err, cfg.Ports)
	}
	a.closers.add("http", a.http.Close)
	return nil
}

// allowedHosts returns the host names that the HTTP API accepts: the agent's own, those in its DNS domains, and the
// configured ones.
func allowedHosts(cfg *config.Config) []string {
	names := append([]string{cfg.NodeName, "." + cfg.DNS.Domain}, cfg.HTTP.AllowedHosts...)
	if cfg.DNS.AltDomain != "" {
		names = append(names, "."+cfg.DNS.AltDomain)
	}
	if host, err := os.Hostname(); err == nil { // without a host name, clients cannot use one either
		names = append(names, host)
	}
	return names
}

// portHint adds advice to a listen error: which process has the port, and which flag sets it.
func portHint(err error, ports config.Ports) error {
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
