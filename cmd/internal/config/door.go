package config

import (
	"os"
	"reflect"
	"slices"
	"strings"

	"muster/catalog/pkg/decode"
	"muster/consensus/certs"
)

// door is a door's certificates, and which key each setting came from. None is there for those that nobody sets.
type door struct {
	*certs.Config
	from map[string]string // by setting
}

// settleDoors gives each door the settings that their own tables lack.
func (b *builder) settleDoors() {
	o := b.others
	b.doors = []*door{
		b.settleDoor("tls.internal_rpc.", &b.cfg.TLS.RPC, "verify_incoming_rpc", o.VerifyIncomingRPC),
		b.settleDoor("tls.https.", &b.cfg.TLS.HTTPS, "verify_incoming_https", o.VerifyIncomingHTTPS),
		b.settleDoor("tls.dns.", &b.cfg.TLS.DNS, "", false),
	}
	for _, table := range []string{"tls.internal_rpc.", "tls.https.", "tls.dns.", "tls.defaults.", ""} {
		delete(b.pending, table+"tls_min_version") // what no door takes may be wrong
	}
}

// settleDoor takes each setting from the nearest place that has it: the door's own table, the one for all
// doors, or the keys that Consul had before there were tables. alone is a former key that
// speaks of this door's verify_incoming only, so it goes before those for all. The door without such a key
// takes its verify_incoming from its own table alone.
func (b *builder) settleDoor(table string, to *certs.Config, alone string, verify bool) *door {
	d := &door{to, map[string]string{}}
	for _, own := range decode.Keys(reflect.TypeFor[TLS]()) {
		name, mine := strings.CutPrefix(own.Name, table)
		if !mine {
			continue
		}
		for _, place := range []struct {
			table string
			certs *certs.Config
		}{{table, to}, {"tls.defaults.", &b.others.TLSDefaults}, {"", &b.others.FormerTLS}} {
			if alone == "" && name == "verify_incoming" && place.table != table {
				break
			}
			if key := place.table + name; b.given(key) {
				b.readText(key)
				setting(to, name).Set(setting(place.certs, name))
				d.from[name] = key
				break
			}
		}
	}
	if alone != "" && b.given(alone) && !b.given(table+"verify_incoming") {
		d.VerifyIncoming, d.from["verify_incoming"] = verify, alone
	}
	return d
}

// setting is the field that has a name among the keys of certificates.
func setting(c *certs.Config, name string) reflect.Value {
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

// judgeDoor finds settings of a door that lack another one.
func (b *builder) judgeDoor(d *door) {
	hasCA := d.CAFile != "" || d.CAPath != ""
	for _, r := range []struct {
		setting string // which needs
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
		if r.on && r.lacks && !b.brokenTLS() {
			b.problemOnce(d.from[r.setting], "needs %s", r.what)
		}
	}
}

// brokenTLS reports whether a setting of TLS could not be read: others may seem to lack it.
func (b *builder) brokenTLS() bool {
	return b.broken("tls") || b.broken("ca_file") || b.broken("ca_path") || b.broken("cert_file") || b.broken("key_file")
}

// doorFiles makes sure that the files are there. What they hold is judged by whoever loads them.
func (b *builder) doorFiles() {
	for _, d := range b.doors {
		for _, f := range []struct{ setting, path string }{
			{"ca_file", d.CAFile}, {"ca_path", d.CAPath}, {"cert_file", d.CertFile}, {"key_file", d.KeyFile},
		} {
			if f.path == "" {
				continue
			}
			file, err := os.Open(f.path)
			if err == nil {
				_ = file.Close() // nothing was written
				continue
			}
			b.problemOnce(d.from[f.setting], "%q cannot be read: %s", f.path, withoutPath(err))
		}
	}
}
