package probes

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/notify"
	"muster/probes/database"
)

// handshakePauses spaces out the handshakes that keep failing, as with a wrong CA. Each pause is as long as the failure
// has lasted, so it doubles, and a week has about twenty handshakes. The checks fail meanwhile, with the last error.
//
// MySQL counts by host, so checks with the same handshake share their pause. The zero value is ready for use.
type handshakePauses struct {
	mu     sync.Mutex
	broken map[handshake]*brokenHandshake
}

// handshake holds the settings on which a handshake depends.
type handshake struct {
	address, user                string
	tls, skipVerify              bool
	serverName, caFile, certFile string
}

func handshakeOf(def *catalog.CheckDefinition) handshake {
	return handshake{
		address: def.MySQL.Address, user: def.MySQL.User,
		tls: def.MySQL.TLS, skipVerify: def.TLSSkipVerify,
		serverName: def.TLSServerName, caFile: def.TLSCAFile, certFile: def.TLSCertFile,
	}
}

// filesDigest identifies the content of the certificates' files.
func (h handshake) filesDigest() string {
	digest := sha256.New()
	for _, name := range []string{h.caFile, h.certFile} {
		if name != "" {
			text, _ := os.ReadFile(name) // the probe reports that error
			digest.Write(text)
		}
	}
	return string(digest.Sum(nil))
}

type brokenHandshake struct {
	err   error
	files string    // the digest at the last attempt
	since time.Time // of the first failure in a row
	until time.Time // the end of the pause; zero if it was cut short
}

func (b *brokenHandshake) pause(now time.Time) { b.until = now.Add(now.Sub(b.since)) }

// explained returns the error with what happens next.
func (b *brokenHandshake) explained() error {
	return fmt.Errorf("%w\n(MySQL blocks a host whose handshakes keep failing, so the next one waits until %s. "+
		"`muster reload` tries at once)", b.err, b.until.UTC().Format(time.RFC3339))
}

// around returns a trip that observes the pauses.
func (p *handshakePauses) around(trip databaseTrip) databaseTrip {
	return func(ctx context.Context, def *catalog.CheckDefinition, l database.Login) (string, error) {
		h := handshakeOf(def)
		files := h.filesDigest()

		if err := p.admit(h, files); err != nil {
			watchOf(ctx).keep()
			return "", err
		}

		role, err := trip(ctx, def, l)
		if database.FailureOf(err) == database.BrokenHandshake {
			return "", p.failed(h, files, err)
		}

		p.forget(def)
		return role, err
	}
}

// admit returns the last error during a pause. When that runs out, it admits one check for all.
func (p *handshakePauses) admit(h handshake, files string) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	b := p.broken[h]
	if b == nil || b.until.IsZero() || b.files != files {
		return nil
	}

	now := time.Now()
	if now.Before(b.until) {
		return b.explained()
	}

	b.pause(now)
	return nil
}

// failed starts a pause, and returns the error for the check's output.
func (p *handshakePauses) failed(h handshake, files string, err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.broken == nil {
		p.broken = map[handshake]*brokenHandshake{}
	}
	now := time.Now()
	if p.broken[h] == nil {
		p.broken[h] = &brokenHandshake{since: now}
	}

	b := p.broken[h]
	b.err = err
	b.files = files
	b.pause(now)
	return b.explained()
}

func (p *handshakePauses) forget(def *catalog.CheckDefinition) {
	p.mu.Lock()
	defer p.mu.Unlock()

	delete(p.broken, handshakeOf(def))
}

// cutShort ends the present pause of a check, and reports whether it has one. The next pause does not start small again,
// because a tool that reloads every hour would then get the host blocked within a day.
func (p *handshakePauses) cutShort(def *catalog.CheckDefinition) bool {
	if def.MySQL == nil {
		return false
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	b := p.broken[handshakeOf(def)]
	if b == nil {
		return false
	}

	b.until = time.Time{}
	return true
}

// EndPauses probes the checks at once that pause after a failed handshake. A reload calls it.
func (r *Runner) EndPauses() {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, c := range r.checks {
		if r.pauses.cutShort(&c.def) {
			notify.Signal(c.waker.woken)
		}
	}
}
