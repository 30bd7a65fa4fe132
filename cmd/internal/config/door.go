package config

import (
	"os"
	"reflect"
	"slices"
	"strings"

	"muster/catalog/pkg/decode"
	"muster/consensus/certs"
)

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
		name, mine := strings.CutPrefix(own.Name, table)
		if !mine {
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
			b.problemOnce(d.keyOf[f.setting], "%q cannot be read: %s", f.path, withoutPath(err))
		}
	}
}
