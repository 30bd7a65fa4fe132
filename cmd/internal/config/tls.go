package config

import (
	"crypto/tls"
	"slices"

	"muster/consensus/certs"
)

// TLS holds the TLS settings of each endpoint. [Config.RPCCerts], [Config.HTTPSCerts] and [Config.DNSCerts] add the
// role, datacenter and domain.
type TLS struct {
	RPC   certs.Config `key:"tls.internal_rpc.*"`                                           // raft and RPC, incoming and outgoing
	HTTPS certs.Config `key:"tls.https.*" without:"verify_outgoing verify_server_hostname"` // the HTTPS API
	// DNS applies to DNS over TLS, HTTPS and QUIC. Ordinary resolvers have no client certificate, so it never inherits
	// VerifyIncoming.
	DNS certs.Config `key:"tls.dns.*" without:"verify_outgoing verify_server_hostname"`
}

func defaultTLS() TLS {
	return TLS{RPC: certs.Config{MinVersion: tls.VersionTLS12}, HTTPS: certs.Config{MinVersion: tls.VersionTLS12}, DNS: certs.Config{MinVersion: tls.VersionTLS12}}
}

// RPCCerts returns the complete TLS settings with which servers accept RPC connections and all agents dial them. TLS
// may be off.
func (c *Config) RPCCerts() certs.Config { return c.withIdentity(c.TLS.RPC) }

// HTTPSCerts returns the complete TLS settings of the HTTPS API.
func (c *Config) HTTPSCerts() certs.Config { return c.withIdentity(c.TLS.HTTPS) }

// DNSCerts returns the complete TLS settings of DNS over TLS, HTTPS and QUIC.
func (c *Config) DNSCerts() certs.Config { return c.withIdentity(c.TLS.DNS) }

func (c *Config) withIdentity(d certs.Config) certs.Config {
	d.Server, d.Datacenter, d.Domain = c.Server, c.Datacenter, c.DNS.Domain
	return d
}

// tls validates the TLS endpoints that are in use. Unused ones may be incomplete.
func (b *builder) tls() {
	rpc, https, dns := b.tlsEndpoints[0], b.tlsEndpoints[1], b.tlsEndpoints[2]
	b.tlsEndpoints = b.tlsEndpoints[:1]
	b.validateTLSEndpoint(rpc)
	if rpc.VerifyIncoming && !rpc.VerifyOutgoing && !rpc.VerifyServerHostname {
		b.warn(rpc.keyOf["verify_incoming"] + " without verify_outgoing: this agent refuses plain text, and speaks it to servers")
	}
	if b.cfg.Ports.HTTPS >= 0 {
		b.validateTLSEndpoint(https)
		if https.lacksCert() && !b.invalidTLS() {
			b.warn("ports.https has no certificate, so every connection to it fails: set cert_file and key_file, in tls.https or tls.defaults")
		} else {
			b.tlsEndpoints = append(b.tlsEndpoints, https)
		}
	}
	for _, p := range []struct {
		key  string
		port int
	}{{"ports.dns_tls", b.cfg.Ports.DNSTLS}, {"ports.dns_https", b.cfg.Ports.DNSHTTPS}, {"ports.dns_quic", b.cfg.Ports.DNSQUIC}} {
		if p.port < 0 {
			continue
		}
		if dns.lacksCert() && !b.invalidTLS() {
			b.problem(p.key, "needs a certificate: set cert_file and key_file, in tls.dns or tls.defaults")
		} else if !slices.Contains(b.tlsEndpoints, dns) {
			b.validateTLSEndpoint(dns)
			b.tlsEndpoints = append(b.tlsEndpoints, dns)
		}
	}
}

func (d *tlsEndpoint) lacksCert() bool { return d.CertFile == "" && d.KeyFile == "" }
