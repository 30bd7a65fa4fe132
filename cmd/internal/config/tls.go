package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/pkg/decode"
	"muster/consensus/certs"
	"muster/consensus/enroll"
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

// ListenerCerts returns the TLS settings of the listeners that are open.
func (c *Config) ListenerCerts() certs.Listeners {
	var https, dns certs.Config
	if c.Ports.HTTPS >= 0 {
		https = c.HTTPSCerts()
	}
	if c.EncryptsDNS() {
		dns = c.DNSCerts()
	}
	return certs.Listeners{c.RPCCerts(), https, dns}
}

// StartCerts returns those of [Config.ListenerCerts] that the agent needs to start.
func (c *Config) StartCerts() certs.Listeners {
	needed := *c
	if c.ClosedHTTPS != nil {
		needed.Ports.HTTPS = -1
	}
	return needed.ListenerCerts()
}

// CheckDomain returns an error if a client would stop trusting its servers after a reload from old to next.
func CheckDomain(old, next *Config) error {
	if next.Server || !next.TLS.RPC.VerifyServerHostname || catalog.EqualFold(old.DNS.Domain, next.DNS.Domain) {
		return nil
	}
	return fmt.Errorf("domain: this agent only trusts servers with a certificate for %s, because of verify_server_hostname. "+
		"If the certificate of every server also has the name %s, restart this agent; otherwise set domain back to %q",
		certs.ServerName(old.Datacenter, old.DNS.Domain), certs.ServerName(next.Datacenter, next.DNS.Domain), old.DNS.Domain)
}

// Issuer returns the settings with which a server signs the certificates of enrolled hosts.
func (c *Config) Issuer() enroll.Issuer {
	return enroll.Issuer{Config: c.Enrolment, Datacenter: c.Datacenter, Domain: c.DNS.Domain}
}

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
	step := b.cfg.Enrolment.Step
	switch step {
	case enroll.Secured:
	case enroll.Accepts, enroll.Sends:
		b.warn(fmt.Sprintf("enrolment.step: this agent is still open to anyone. When all agents are at step %d, run `muster enroll -step %d` here", step, step+1))
	default:
		b.problem("enrolment.step", "must be 1 or 2, or absent on an agent that is secured")
	}
	verifies := rpc.VerifyIncoming && rpc.VerifyServerHostname || step != enroll.Secured
	if b.cfg.Enrolment.Renew && (rpc.CAFile == "" || rpc.CertFile == "" || !verifies) && !b.invalidTLS() {
		b.problem("enrolment.renew", "needs ca_file, cert_file, verify_incoming and verify_server_hostname for the server port, as `muster enroll` writes them")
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

// tlsEndpoint is the TLS configuration of RPC, HTTPS or DNS.
type tlsEndpoint struct {
	*certs.Config
	keyOf map[string]string // setting name -> the config key that set it; absent if unset
}

// resolveTLS fills in each endpoint's unset TLS settings from the defaults.
func (b *builder) resolveTLS() {
	o := b.extra
	b.tlsEndpoints = []*tlsEndpoint{
		b.resolveTLSEndpoint("tls.internal_rpc.", &b.cfg.TLS.RPC, "verify_incoming_rpc", o.VerifyIncomingRPC),
		b.resolveTLSEndpoint("tls.https.", &b.cfg.TLS.HTTPS, "verify_incoming_https", o.VerifyIncomingHTTPS),
		b.resolveTLSEndpoint("tls.dns.", &b.cfg.TLS.DNS, "", false),
	}
	for _, table := range []string{"tls.internal_rpc.", "tls.https.", "tls.dns.", "tls.defaults.", ""} {
		delete(b.pending, table+"tls_min_version") // a value that no endpoint uses is not validated
	}
}

// resolveTLSEndpoint takes each setting from the first place that has it: the endpoint's table, tls.defaults, or
// Consul's old top-level keys. legacyKey is an old key for this endpoint's verify_incoming, with the value verify. It
// overrides both kinds of default. An endpoint without a legacyKey never inherits verify_incoming.
func (b *builder) resolveTLSEndpoint(table string, to *certs.Config, legacyKey string, verify bool) *tlsEndpoint {
	d := &tlsEndpoint{to, map[string]string{}}
	for _, own := range decode.Keys(reflect.TypeFor[TLS]()) {
		name, own := strings.CutPrefix(own.Name, table)
		if !own {
			continue
		}
		for _, place := range []struct {
			table string
			certs *certs.Config
		}{{table, to}, {"tls.defaults.", &b.extra.TLSDefaults}, {"", &b.extra.FormerTLS}} {
			if legacyKey == "" && name == "verify_incoming" && place.table != table {
				break
			}
			if key := place.table + name; b.given(key) {
				b.readText(key)
				tlsField(to, name).Set(tlsField(place.certs, name))
				d.keyOf[name] = key
				break
			}
		}
	}
	if legacyKey != "" && b.given(legacyKey) && !b.given(table+"verify_incoming") {
		d.VerifyIncoming, d.keyOf["verify_incoming"] = verify, legacyKey
	}
	return d
}

// tlsField returns the field of c that has the config key name.
func tlsField(c *certs.Config, name string) reflect.Value {
	keys := decode.Keys(reflect.TypeFor[certs.Config]())
	i := slices.IndexFunc(keys, func(k decode.Key) bool { return k.Name == name })
	return keys[i].In(reflect.ValueOf(c).Elem())
}

func readVersion(_ *builder, _ string, to any, text string) error {
	version, err := certs.ParseVersion(text)
	if version != 0 {
		*to.(*certs.Version) = version
	}
	return err
}

// validateTLSEndpoint reports settings that need another setting.
func (b *builder) validateTLSEndpoint(d *tlsEndpoint) {
	hasCA := d.CAFile != "" || d.CAPath != ""
	for _, r := range []struct {
		setting string // the one that has the requirement
		on      bool
		lacks   bool
		what    string
	}{
		{"cert_file", d.CertFile != "", d.KeyFile == "", "key_file"},
		{"key_file", d.KeyFile != "", d.CertFile == "", "cert_file"},
		{"verify_incoming", d.VerifyIncoming, !hasCA, "ca_file or ca_path"},
		{"verify_incoming", d.VerifyIncoming, d.CertFile == "" && d.KeyFile == "", "cert_file and key_file"},
		{"verify_outgoing", d.VerifyOutgoing, !hasCA, "ca_file or ca_path"},
		{"verify_server_hostname", d.VerifyServerHostname, !hasCA, "ca_file or ca_path"},
	} {
		if r.on && r.lacks && !b.invalidTLS() {
			b.problemOnce(d.keyOf[r.setting], "needs %s", r.what)
		}
	}
}

// invalidTLS reports whether a TLS setting failed to decode. It would wrongly appear to be missing.
func (b *builder) invalidTLS() bool {
	return b.invalid("tls") || b.invalid("ca_file") || b.invalid("ca_path") || b.invalid("cert_file") || b.invalid("key_file")
}

// checkTLSFiles checks that the files can be opened. The code that loads them validates their content.
func (b *builder) checkTLSFiles() {
	for _, d := range b.tlsEndpoints {
		if b.forStart && d.Config == &b.cfg.TLS.HTTPS {
			if _, err := certs.New(b.cfg.HTTPSCerts()); err != nil {
				b.cfg.ClosedHTTPS = new(b.problemAt(d.keyOf["cert_file"], "HTTPS cannot open: %s", oneLine(err)))
			}
			continue
		}

		for _, f := range []struct{ setting, path string }{
			{"ca_file", d.CAFile}, {"ca_path", d.CAPath}, {"cert_file", d.CertFile}, {"key_file", d.KeyFile},
		} {
			if f.path == "" {
				continue
			}
			file, err := os.Open(f.path)
			if err == nil {
				_ = file.Close() // read-only
				continue
			}
			b.missingCerts = append(b.missingCerts, f.path)
			b.problemOnce(d.keyOf[f.setting], "%q cannot be read: %s%s", f.path, withoutPath(err), b.enrolAdvice(f.path, err))
		}
	}
}

// enrolAdvice returns what to do if a missing file is the certificate that an enrolment puts into the data directory.
func (b *builder) enrolAdvice(path string, err error) string {
	if !errors.Is(err, fs.ErrNotExist) || path != filepath.Join(b.cfg.DataDir, "tls", "agent.pem") {
		return ""
	}

	invite := "muster invite create -node " + b.cfg.NodeName
	if b.cfg.Server {
		invite += " -role server"
	}
	return ". If this host has lost its data, run `" + invite + "` on another server, and `muster enroll` here"
}
