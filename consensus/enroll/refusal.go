package enroll

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// MayUseName reports whether the holder of a certificate may act as a node. An enrolled host has its own name only. A
// certificate that an operator has issued has any name that no enrolled host has.
func MayUseName(snap *state.Snapshot, node string, cert *x509.Certificate) bool {
	holder, _ := snap.HostNamed(node)
	return holder == snap.Host(KeyOf(cert))
}

// RefusalWatch finds out why the servers do not serve this host. They close the connections of a revoked host without a
// word, but they give the reason when it asks for a renewal.
type RefusalWatch struct {
	Renewer *Renewer
	KeyFile string
	// Served reports whether this agent gets the catalog.
	Served func() bool
	// Strangers returns the live servers that this agent does not work with: all of them unless it is served.
	Strangers func() []string
	// Refused receives the servers' reason, and nil when they serve this host again.
	Refused func(error)
	// Revoked is called once, when the revocation is certain. Then Run returns.
	Revoked func()
}

const (
	refusalInterval = time.Second
	// revokedAnswers is how many answers make a revocation certain. Meanwhile, an enrolment of this same machine writes its new key.
	revokedAnswers = 3
)

// Run asks a server whenever there is a stranger, until ctx ends.
func (w RefusalWatch) Run(ctx context.Context) {
	backoff, next := wait.Backoff{Min: refusalInterval, Max: 30 * time.Second}, time.Now().Add(2*refusalInterval)
	for revoked := 0; wait.Sleep(ctx, refusalInterval) == nil; {
		if w.Served() && revoked == 0 {
			w.Refused(nil)
		}
		servers := w.Strangers()
		if len(servers) == 0 {
			backoff.Reset()
		}
		if len(servers) == 0 || time.Now().Before(next) {
			continue
		}
		_, err := w.Renewer.ask(ctx, servers[rand.IntN(len(servers))])
		switch {
		case isRevocation(err) && !w.keyIsSaved():
			w.Refused(errors.New("this host has enrolled again, and the agent still uses its former key: restart the agent"))
		case isRevocation(err):
			w.Refused(refusalOf(err))
			if revoked++; revoked == revokedAnswers {
				w.Revoked()
				return
			}
			continue
		case catalog.CodeOf(err) == catalog.Denied && !w.Served(): // a lost server that returns does not know the newer hosts
			w.Refused(refusalOf(err))
		}
		next = time.Now().Add(backoff.Next())
	}
}

// isRevocation recognises the refusal of [Issuer.Renew]. Released servers send only its text.
func isRevocation(err error) bool {
	return catalog.CodeOf(err) == catalog.Denied && strings.Contains(err.Error(), " is revoked")
}

func refusalOf(err error) error {
	if strings.Contains(err.Error(), "muster invite") {
		return fmt.Errorf("the servers refuse this host: %w", err)
	}
	return fmt.Errorf("the servers refuse this host: %w. To admit it again, run `muster invite create -node NAME` on a server, and `muster enroll` here", err)
}

// keyIsSaved reports whether the key in use is still the one on disk.
func (w RefusalWatch) keyIsSaved() bool {
	pair, err := tls.LoadX509KeyPair(w.Renewer.cfg.CertFile, w.KeyFile)
	return err == nil && KeyOf(pair.Leaf) == KeyOf(w.Renewer.cfg.Store.Own().Leaf)
}
