package doctor

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"muster/cmd/internal/terminal"
	"muster/consensus/certs"
)

// tlsPort is a port that can use certificates.
type tlsPort struct {
	name string // for messages
	// inUseExpiry is when the certificate chain that the agent uses expires. It is zero if there is none, or if the
	// agent does not run.
	inUseExpiry time.Time
	// fileExpiry is when the chain in the configured files expires. It is zero if there are none, or if they are
	// unknown.
	fileExpiry time.Time
	loadErr    error // why the files cannot be used
	warnings   []string
}

func checkCertificates(_ context.Context, c *agentInfo) []Finding {
	server, https, dns := tlsPort{name: "server port"}, tlsPort{name: "https"}, tlsPort{name: "dns"}
	for _, d := range []struct {
		*tlsPort
		stat string
	}{{&server, "server_port_expires"}, {&https, "https_expires"}, {&dns, "dns_expires"}} {
		if text := c.stat("tls", d.stat); text != "" {
			at, err := time.Parse(time.RFC3339, text)
			if err != nil {
				return fail("", "%s: the agent reports %q as the expiry of its certificate", d.name, text)
			}
			d.inUseExpiry = at
		}
	}
	if c.cfg != nil {
		server.load(c.cfg.RPCCerts())
		if len(c.cfg.HTTPSListen()) > 0 {
			https.load(c.cfg.HTTPSCerts())
		}
		if c.cfg.EncryptsDNS() {
			dns.load(c.cfg.DNSCerts())
		}
	}
	return evaluateTLSPorts([]tlsPort{server, https, dns}, time.Now())
}

// load reads the certificate files that cfg names.
func (d *tlsPort) load(cfg certs.Config) {
	if !cfg.On() {
		return
	}
	store, err := certs.New(cfg)
	if err != nil {
		d.loadErr = err
		return
	}
	d.fileExpiry, d.warnings = store.Expiry(), store.Warnings()
}

const (
	expiryWarning = 30 * 24 * time.Hour // warn if the expiry is closer than this
	expiryFailure = 3 * 24 * time.Hour  // fail if the expiry is closer than this
	dayForm       = "2006-01-02"
)

func evaluateTLSPorts(ports []tlsPort, now time.Time) []Finding {
	var out []Finding
	for _, d := range ports {
		out = append(out, d.evaluate(now)...)
	}
	if len(out) == 0 {
		return ok("none are in use: the server port uses plain text")
	}
	return out
}

func (d tlsPort) evaluate(now time.Time) []Finding {
	const renew = "create new ones (`muster tls cert create`), replace the old files, and run `muster reload`"
	var out []Finding
	for _, w := range d.warnings {
		out = append(out, warn("", "%s: %s", d.name, w)...)
	}
	if errors.Is(d.loadErr, fs.ErrPermission) { // normal: only the agent's user can read the key
		out = append(out, warn("run doctor as root, or as the agent's user", "%s: the files cannot be read: %v", d.name, d.loadErr)...)
		d.loadErr = nil
	}
	at := d.inUseExpiry
	switch {
	case d.loadErr != nil:
		return append(out, fail("correct this before the next restart or reload", "%s: %v", d.name, d.loadErr)...)
	case at.IsZero():
		at = d.fileExpiry
	case d.fileExpiry.After(d.inUseExpiry):
		out = append(out, warn("`muster reload`", "%s: the files hold newer certificates than the agent uses", d.name)...)
	}
	if at.IsZero() {
		return out
	}
	left := at.Sub(now)
	day := at.UTC().Format(dayForm)
	switch {
	case left <= 0:
		return append(out, fail(renew, "%s: expired on %s", d.name, day)...)
	case left < expiryFailure:
		return append(out, fail(renew, "%s: expires in %s, on %s", d.name, left.Round(time.Minute), day)...)
	case left < expiryWarning:
		return append(out, warn(renew, "%s: expires on %s, in %s", d.name, day, terminal.Count(int(left.Hours()/24), "day"))...)
	}
	return append(out, ok("%s: until %s", d.name, day)...)
}
