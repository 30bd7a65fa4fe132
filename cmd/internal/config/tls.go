package config

import (
	"crypto/tls"
	"slices"

	"muster/consensus/certs"
)

// TLS is the certificates of the doors that can have them. Role, datacenter
// and domain are filled in by [Config.RPCCerts], [Config.HTTPSCerts] and [Config.DNSCerts].
type TLS struct {
	RPC   certs.Config `key:"tls.internal_rpc.*"`                                           // the server port: raft and rpc, both ways
	HTTPS certs.Config `key:"tls.https.*" without:"verify_outgoing verify_server_hostname"` // the HTTP API over TLS
	// DNS is for DNS over TLS, HTTPS and QUIC. Ordinary resolvers show no certificate, so VerifyIncoming is never taken from
	// the settings for all doors.
	DNS certs.Config `key:"tls.dns.*" without:"verify_outgoing verify_server_hostname"`
}

func defaultTLS() TLS {
	return TLS{RPC: certs.Config{MinVersion: tls.VersionTLS12}, HTTPS: certs.Config{MinVersion: tls.VersionTLS12}, DNS: certs.Config{MinVersion: tls.VersionTLS12}}
}

// RPCCerts returns the complete certificates of the server port, for servers to
// answer with and for every agent to dial with. They may be off.
func (c *Config) RPCCerts() certs.Config { return c.owned(c.TLS.RPC) }

// HTTPSCerts returns the complete certificates of HTTPS; they are on when its port is.
func (c *Config) HTTPSCerts() certs.Config { return c.owned(c.TLS.HTTPS) }

// DNSCerts returns the complete certificates of DNS over TLS, HTTPS and QUIC; they are on when one of their ports is.
func (c *Config) DNSCerts() certs.Config { return c.owned(c.TLS.DNS) }

func (c *Config) owned(d certs.Config) certs.Config {
	d.Server, d.Datacenter, d.Domain = c.Server, c.Datacenter, c.DNS.Domain
	return d
}

// tls judges the certificates of the doors that are open: what is not served may lack something.
func (b *builder) tls() {
	rpc, https, dns := b.doors[0], b.doors[1], b.doors[2]
	b.doors = b.doors[:1]
	b.judgeDoor(rpc)
	if rpc.VerifyIncoming && !rpc.VerifyOutgoing && !rpc.VerifyServerHostname {
		b.warn(rpc.from["verify_incoming"] + " without verify_outgoing: this agent refuses plain text, and speaks it to servers")
	}
	if b.cfg.Ports.HTTPS >= 0 {
		b.judgeDoor(https)
		if https.bare() && !b.brokenTLS() {
			b.warn("ports.https has no certificate, so every connection to it fails: set cert_file and key_file, in tls.https or tls.defaults")
		} else {
			b.doors = append(b.doors, https)
		}
	}
	for _, p := range []struct {
		key  string
		port int
	}{{"ports.dns_tls", b.cfg.Ports.DNSTLS}, {"ports.dns_https", b.cfg.Ports.DNSHTTPS}, {"ports.dns_quic", b.cfg.Ports.DNSQUIC}} {
		if p.port < 0 {
			continue
		}
		if dns.bare() && !b.brokenTLS() {
			b.problem(p.key, "needs a certificate: set cert_file and key_file, in tls.dns or tls.defaults")
		} else if !slices.Contains(b.doors, dns) {
			b.judgeDoor(dns)
			b.doors = append(b.doors, dns)
		}
	}
}

// bare reports whether a door has no certificate to show.
func (d *door) bare() bool { return d.CertFile == "" && d.KeyFile == "" }
