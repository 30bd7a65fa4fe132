package certs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const day = 24 * time.Hour

// certDir creates certificates in a directory, as NAME.pem and NAME-key.pem.
type certDir struct {
	t   *testing.T
	dir string
}

func newCertDir(t *testing.T) certDir { return certDir{t, t.TempDir()} }

func (b certDir) file(name string) string { return filepath.Join(b.dir, name) }

func (b certDir) cert(name string) string { return b.file(name + ".pem") }

func (b certDir) key(name string) string { return b.file(name + "-key.pem") }

// save writes a certificate and its key, replacing any of that name.
func (b certDir) save(name string, p PEM, err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
	for _, path := range []string{b.cert(name), b.key(name)} {
		if err := os.RemoveAll(path); err != nil {
			b.t.Fatal(err)
		}
	}
	if err := p.Save(b.cert(name), b.key(name)); err != nil {
		b.t.Fatal(err)
	}
}

// authority makes a CA.
func (b certDir) authority(name string, life time.Duration) {
	b.t.Helper()
	p, err := NewAuthority(AuthorityOptions{CommonName: name, Lifetime: life})
	b.save(name, p, err)
}

// issue creates a certificate for dc1, signed by an existing CA.
func (b certDir) issue(ca, name string, role Role, life time.Duration) {
	b.t.Helper()
	a, err := ReadAuthority(b.cert(ca), b.key(ca))
	if err != nil {
		b.t.Fatal(err)
	}
	p, err := a.Issue(IssueOptions{Role: role, Datacenter: "dc1", Domain: "consul", Lifetime: life})
	b.save(name, p, err)
}

// write writes the concatenation of data to a file.
func (b certDir) write(name string, data ...[]byte) {
	b.t.Helper()
	var all []byte
	for _, d := range data {
		all = append(all, d...)
	}
	if err := os.WriteFile(b.file(name), all, 0o600); err != nil {
		b.t.Fatal(err)
	}
}

func (b certDir) read(name string) []byte {
	b.t.Helper()
	data, err := os.ReadFile(b.file(name))
	if err != nil {
		b.t.Fatal(err)
	}
	return data
}

// config returns a configuration with the given CA and certificate, and all checks enabled.
func (b certDir) config(ca, own string) Config {
	return Config{
		CAFile: b.cert(ca), CertFile: b.cert(own), KeyFile: b.key(own),
		VerifyIncoming: true, VerifyOutgoing: true, VerifyServerHostname: true,
		Datacenter: "dc1", Domain: "consul.",
	}
}
