package agent

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"

	"muster/catalog/httpapi"
	"muster/catalog/httpapi/ui"
	"muster/cmd/internal/config"
	"muster/dns"
	"muster/dns/resolve"
	"muster/dns/server"
	"muster/dns/update"
)

func (a *Agent) buildDNS(cfg *config.Config) error {
	deps := server.Deps{Sockets: a.opts.Sockets}
	deps.Deps = dns.Deps{Logger: a.logs.With("component", "dns"), Metrics: a.metrics.DNS, Recursor: a.metrics.Recursor, Updates: a.passUpdate}
	if a.replica != nil {
		if err := a.buildTransfer(cfg); err != nil {
			return err
		}
		deps.Transfers = a.transfer
	}
	if len(cfg.DNSListen()) == 0 && !cfg.EncryptsDNS() {
		return nil
	}
	var err error
	if a.dnsCerts != nil {
		for _, way := range []struct {
			to        **tls.Config
			protocols []string // their names in ALPN
		}{{&deps.TLS, []string{"dot"}}, {&deps.HTTPS, []string{"h2", "http/1.1"}}, {&deps.QUIC, []string{"doq"}}} {
			if *way.to, err = a.dnsCerts.DNSConfig(way.protocols...); err != nil {
				return fmt.Errorf("tls of dns: %w", err)
			}
		}
	}
	if a.dns, err = server.New(a.dnsConfig(cfg), (*answers)(a), deps); err != nil {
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

func (a *Agent) buildHTTP(cfg *config.Config) error {
	deps := httpapi.Deps{
		State: a.state, Consensus: a.forwarder, Registrations: registrar{a.store, a}, Agent: (*face)(a), Sources: a.sourcesSeen, SourceOf: a.sourceOf,
		Operator: (*operator)(a), Zones: (*zoneSigner)(a), Places: a.places(), Abroad: a.abroad.snapshot, Snapshots: (*librarian)(a), Ready: a.ready, Unfit: a.unfit,
		Metrics: a.metrics.HTTP, MetricsHandler: a.metrics.Handler(), Series: a.metrics, Logs: a.logs,
		Logger: a.logs.With("component", "http"),
	}
	deps.RecordText = update.Text
	if a.sessions != nil {
		deps.Sessions = a.sessions
	}
	if a.replica != nil {
		deps.Paused = a.replica.Paused
	}
	if a.access != nil {
		deps.ACL = a.aclDeps(cfg)
	} else if a.announced != nil {
		deps.ACL = a.announcedDeps()
	}
	if a.dns != nil {
		deps.DNS = (*explainer)(a)
	}
	if cfg.UI {
		deps.UI = ui.Handler(cfg.UIDir)
	}
	var secure *tls.Config
	var err error
	if a.httpsCerts != nil {
		if secure, err = a.httpsCerts.HTTPSConfig(); err != nil {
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
		SocketFile: sockets, ControlSocket: a.opts.ControlSocket,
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

// allowedHosts are the names by which clients may reach this agent: its own, those that its DNS answers, and what the
// configuration adds.
func allowedHosts(cfg *config.Config) []string {
	names := append([]string{cfg.NodeName, "." + cfg.DNS.Domain}, cfg.HTTP.AllowedHosts...)
	if cfg.DNS.AltDomain != "" {
		names = append(names, "."+cfg.DNS.AltDomain)
	}
	if host, err := os.Hostname(); err == nil { // else it is unknown to clients, too
		names = append(names, host)
	}
	return names
}

// places are the other agents of the cluster, as the HTTP API passes requests to them.
func (a *Agent) places() httpapi.Places {
	p := httpapi.Places{Datacenters: a.nearestDatacenters, Copy: a.abroad.copy}
	if a.replica == nil {
		p.Elsewhere = a.forwarder.Proxy()
		return p
	}
	p.Current, p.Coordinates = a.forwarder.ProxyRead(), a.coordinatesAbroad
	p.Leader = leaderDoor{
		own: a.raftAddr.String(), leads: a.replica.IsLeader, watch: a.replica.LeaderWatch,
		to: a.forwarder.ProxyToLeader(),
	}.find
	p.Remote, p.Remove = a.remote, a.removeDatacenter
	return p
}
