package enroll

import (
	"context"
	"crypto/x509"
	"fmt"
	"time"

	"muster/catalog"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/certs"
	"muster/consensus/clock"
)

// ReadClock returns the time of the server at an address, to the second. The handshake of enrolment proves it whatever
// the two clocks say. So it works when the dates of the certificates prevent every other connection.
func (r *Renewer) ReadClock(ctx context.Context, server string) (time.Time, error) {
	c, err := r.client()
	if err != nil {
		return time.Time{}, err
	}

	var theirs time.Time
	c.anyClock = true
	c.sawClock = func(_ string, t time.Time) { theirs = t }

	// Servers log a connection without a request as a refusal. This request changes nothing.
	if _, err := c.ask(ctx, server, request{Describe: true}); theirs.IsZero() {
		return time.Time{}, err
	}
	return theirs, nil
}

// renewHere lets a server issue its own certificate. No second clock is involved, so it needs a majority that agrees
// with this one.
//
// There are two exceptions, as long as no majority contradicts it. A server without a leader renews an expired
// certificate, because that may be why there is no leader. And a server follows a replacement of the CA, which does not
// wait for it.
func (r *Renewer) renewHere(ctx context.Context, snap *state.Snapshot, own *x509.Certificate) (Certificates, error) {
	r.cfg.Clock.Poll(ctx)
	if err := CheckClock(ctx, r.cfg.Clock); err != nil {
		return Certificates{}, err
	}

	_, agreed := r.cfg.Clock.Now()
	lockedOut := r.cfg.Store.Expired() && !r.cfg.HasLeader()
	newCA := snap.Trust().Generation > r.generation.Load() && !r.cfg.Store.Early()
	if !agreed && !lockedOut && !newCA {
		return Certificates{}, errNoCommonTime
	}
	return r.cfg.Node.Issuer().Renew(snap, own)
}

var errNoCommonTime = catalog.Errorf(catalog.Unavailable,
	"no majority of the servers confirms this server's clock: see the line `clock` of `muster doctor`")

// checkClock returns why this server's clock is not good enough for a request, or nil.
//
// A host's clock agrees with this one, or it would not ask. That is enough unless a majority contradicts both, so hosts
// renew during an outage too. But only a majority may replace a certificate that is not valid yet. After a power cut, the
// first two machines may both boot half a year back, and the good certificate is the only sign of that.
func (s *Server) checkClock(ctx context.Context, q request, peer *x509.Certificate) error {
	if err := CheckClock(ctx, s.Clock); err != nil {
		return err
	}

	now, agreed := s.Clock.Now()
	if q.Renew && !agreed && now.Before(peer.NotBefore) {
		return errNoCommonTime
	}
	return nil
}

// CheckClock returns an Unavailable error if a majority of the servers says that this server's clock is wrong.
func CheckClock(ctx context.Context, c *clock.Common) error {
	c.Confirm(ctx)
	if err := c.Err(); err != nil {
		return catalog.Errorf(catalog.Unavailable, "%w. Set it, for example with `timedatectl set-ntp true`", err)
	}
	return nil
}

// CheckSuccessor returns an error if a new CA ends before the present one begins. The clock is then years behind, as
// after a boot in 1970. Once it is set, such a CA has expired, and no host can renew any more.
func CheckSuccessor(present, next enrolment.Authority) error {
	chain, err := certs.Parse([]byte(present.Cert))
	if err != nil {
		return err
	}
	begins := chain[0].NotBefore

	chain, err = certs.Parse([]byte(next.Cert))
	if err != nil {
		return err
	}
	if chain[0].NotAfter.After(begins) {
		return nil
	}
	return catalog.Errorf(catalog.Conflict, "it is %s on the leader, and the cluster's CA is valid only from %s: set the clock first, "+
		"for example with `timedatectl set-ntp true`", time.Now().UTC().Format(time.RFC3339), begins.UTC().Format(time.RFC3339))
}

// errClocksDiffer describes the clocks of a host and a server that are too far apart for a certificate.
func errClocksDiffer(here, there time.Time) error {
	return fmt.Errorf("the clocks differ by %v: it is %s here, and %s on the server. Set the wrong one, for example with `timedatectl set-ntp true`",
		here.Sub(there).Abs().Round(time.Second), here.UTC().Format(time.RFC3339), there.UTC().Format(time.RFC3339))
}
