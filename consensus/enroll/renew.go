package enroll

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/consensus/certs"
	"muster/consensus/clock"
	"muster/consensus/gossip"
)

// Tag is the gossip tag with the generation of an enrolled agent's certificates.
const Tag = "ca"

func generationOf(m gossip.Member) uint64 {
	n, _ := strconv.ParseUint(m.Tags[Tag], 10, 64) // 0 without the tag
	return n
}

// RenewerConfig configures a Renewer. All fields are required.
type RenewerConfig struct {
	Store            *certs.Store
	CAFile, CertFile string
	// Files is held while the files are replaced and read again.
	Files sync.Locker
	// Installed is called when the store has a new generation.
	Installed func()
	// Node is this agent. A server renews from its own state, without asking another.
	Node Node
	// Addr is this agent's own server port. It is empty on a client.
	Addr string
	// HasLeader reports whether this agent knows a leader.
	HasLeader func() bool
	Clock     *clock.Common
	Dial      Dial
	Logger    *slog.Logger
}

// Renewer keeps the certificates of an enrolled agent up to date.
type Renewer struct {
	cfg        RenewerConfig
	generation atomic.Uint64
	changes    notify.Notifier
	failure    atomic.Pointer[error]
}

// NewRenewer returns a renewer for the files that the store has loaded.
func NewRenewer(cfg RenewerConfig) (*Renewer, error) {
	file, err := os.ReadFile(cfg.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	r := &Renewer{cfg: cfg}
	r.generation.Store(generationIn(file))
	return r, nil
}

// Generation returns the generation in use, and a channel that closes when it changes.
func (r *Renewer) Generation() (uint64, <-chan struct{}) {
	changed := r.changes.Changed()
	return r.generation.Load(), changed
}

// Failure returns why the renewal that is due has failed, or nil.
func (r *Renewer) Failure() error {
	if err := r.failure.Load(); err != nil {
		return *err
	}
	return nil
}

const (
	// minPause separates two attempts.
	minPause = 250 * time.Millisecond
	// maxFloor is the longest pause after a failure that a change of members cannot end.
	maxFloor = 5 * time.Second
	// maxPause limits every wait, because timers stand still while a machine is suspended.
	maxPause = time.Minute
)

// Run renews after a quarter of the certificate's lifetime, while the certificate is not valid yet, and whenever a server
// has a newer generation, until ctx ends.
func (r *Renewer) Run(ctx context.Context) {
	backoff := wait.Backoff{Min: minPause, Max: maxPause}
	failures := throttle.Log{Interval: time.Minute, MaxInterval: time.Hour}
	retired := r.isFromRetiredCA()
	for ctx.Err() == nil {
		if r.cfg.Store.Expired() {
			if err := r.restoreFormer(); err != nil && failures.Allow() {
				r.cfg.Logger.Warn("cannot go back to the former certificate", "error", err)
			}
			retired = r.isFromRetiredCA()
		}

		clockChanged := r.cfg.Clock.Changed()
		trustChanged := r.cfg.Node.Snapshot().TrustChanged()
		members, membersChanged := r.cfg.Node.Members()
		own, wanted := r.cfg.Store.Own().Leaf, r.newest(members)
		issued := certs.IssuedAt(own)
		pause := time.Until(issued.Add(own.NotAfter.Sub(issued) / 4))

		due := pause <= 0 || r.cfg.Store.Early() || retired
		if !due && wanted <= r.generation.Load() {
			r.failure.Store(nil)
		} else {
			err := r.renew(ctx, own, wanted, due)
			if r.failure.Store(&err); err == nil {
				backoff.Reset()
				pause = 0
				retired = false
			} else if pause = backoff.Next(); ctx.Err() == nil && failures.Allow() {
				r.cfg.Logger.Warn("cannot renew the certificate, trying again", "expires", own.NotAfter.UTC().Format(time.RFC3339), "error", err)
			}
			floor := min(max(pause, minPause), maxFloor)
			_ = wait.Sleep(ctx, floor)
			pause -= floor
		}
		select {
		case <-ctx.Done():
		case <-clockChanged:
		case <-trustChanged:
		case <-membersChanged:
		case <-time.After(min(pause, maxPause)):
		}
	}
}

// newest returns the highest generation that a server is known to have.
func (r *Renewer) newest(members []gossip.Member) (n uint64) {
	if trust := r.cfg.Node.Snapshot().Trust(); trust != nil {
		n = trust.Generation
	}
	for _, m := range members {
		if m.Server && m.Status == gossip.Alive {
			n = max(n, generationOf(m))
		}
	}
	return n
}

// renew installs certificates of the wanted generation. If no server has that, it takes the newest that it was offered.
// It never goes back to an older generation, and takes the same one only if the certificate is due.
func (r *Renewer) renew(ctx context.Context, own *x509.Certificate, wanted uint64, due bool) error {
	var best Certificates
	var errs []error
	offer := func(c Certificates, err error) {
		if err == nil {
			err = c.check(KeyOf(own))
		}
		switch {
		case err == nil && c.Generation > best.Generation:
			best = c
		case err != nil && !slices.ContainsFunc(errs, func(e error) bool { return e.Error() == err.Error() }): // servers refuse alike
			errs = append(errs, err)
		}
	}
	have := r.generation.Load()
	wanted = max(wanted, have, 1)
	if snap := r.cfg.Node.Snapshot(); snap.Trust() != nil {
		offer(r.renewHere(ctx, snap, own))
	}
	if err := CheckClock(ctx, r.cfg.Clock); err != nil { // only a server whose clock is wrong alike would answer
		return err
	}

	servers := r.cfg.Node.ServerAddrs()
	for _, i := range rand.Perm(len(servers)) {
		// A server that asks itself always finds that the clocks agree.
		if best.Generation < wanted && servers[i] != r.cfg.Addr {
			offer(r.ask(ctx, servers[i]))
		}
	}
	if best.Generation > have || due && best.Generation == max(have, 1) {
		if err := r.install(best); err != nil {
			return err
		}
	}
	if best.Generation >= wanted {
		return nil
	}
	if len(errs) == 0 {
		return fmt.Errorf("no server with generation %d of the CA is known yet", wanted)
	}
	return errors.Join(errs...)
}

func (r *Renewer) ask(ctx context.Context, server string) (Certificates, error) {
	c, err := r.client()
	if err != nil {
		return Certificates{}, err
	}

	c.sawClock = r.cfg.Clock.Note
	answer, err := c.ask(ctx, server, request{To: r.cfg.Node.ServerIDAt("", server), Renew: true})
	return answer.Certificates, err
}

// client returns a client with this host's certificate and CAs.
func (r *Renewer) client() (client, error) {
	file, err := os.ReadFile(r.cfg.CAFile)
	if err != nil {
		return client{}, err
	}
	cas, err := certs.Parse(file)
	if err != nil {
		return client{}, fmt.Errorf("%s: %w", r.cfg.CAFile, err)
	}
	return client{dial: r.cfg.Dial, name: r.cfg.Node.Issuer().ServerName(), cas: fingerprints(cas), own: r.cfg.Store.Own()}, nil
}

// install replaces the files. The CA file comes last: after a crash in between, its old generation causes a renewal.
func (r *Renewer) install(c Certificates) error {
	r.cfg.Files.Lock()
	defer r.cfg.Files.Unlock()
	if err := r.keepFormer(); err != nil {
		return err
	}
	if err := atomicfile.Publish(r.cfg.CertFile, []byte(c.Cert)); err != nil {
		return err
	}
	if err := atomicfile.Publish(r.cfg.CAFile, c.CAFile()); err != nil {
		return err
	}
	if err := r.cfg.Store.Reload(); err != nil {
		return err
	}
	r.cfg.Logger.Info("certificate renewed", "expires", r.cfg.Store.Expiry().UTC().Format(time.RFC3339), "generation", c.Generation)
	if r.generation.Swap(c.Generation) != c.Generation {
		r.cfg.Installed()
		r.changes.Notify()
	}
	return nil
}
