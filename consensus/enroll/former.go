package enroll

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/consensus/certs"
)

// A host keeps one former certificate beside the one in use.
//
// After a power cut, all hosts may boot half a year back. They agree on that date, and issue certificates for it. When
// the clocks are set, those have been expired for longer than enrolment.renewal_grace, and nobody could renew. The
// former certificate is still good then. It gives no new rights: servers check its key and its dates like any other's.

// formerSuffix follows the name of cert_file.
const formerSuffix = ".former"

// loadFormer returns the former certificate and its file's content. It returns nil if there is none for the key in use.
func (r *Renewer) loadFormer() (*x509.Certificate, []byte, error) {
	path := r.cfg.CertFile + formerSuffix
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}

	chain, err := certs.Parse(text)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	if KeyOf(chain[0]) != KeyOf(r.cfg.Store.Own().Leaf) { // the host has enrolled again
		return nil, nil, nil
	}
	return chain[0], text, nil
}

// keepFormer saves the certificate in use before it is replaced, unless the saved one is worth more.
func (r *Renewer) keepFormer() error {
	own := r.cfg.Store.Own()

	former, _, err := r.loadFormer()
	if err != nil {
		r.cfg.Logger.Warn("cannot read the former certificate, replacing it", "error", err)
	}
	if former != nil && staysFormer(former, own.Leaf, time.Now()) {
		return nil
	}

	var text []byte
	for _, der := range own.Certificate {
		text = append(text, certs.Encode(der)...)
	}
	return atomicfile.Publish(r.cfg.CertFile+formerSuffix, text)
}

// clocksWentBack reports whether the dates of a certificate lie before those of the one that the host had earlier.
//
// An earlier end alone proves nothing. An operator may have shortened enrolment.certificate_lifetime from 60 days to an
// hour. The former certificate would then bring a host back weeks after its enrolment.renewal_grace is over.
func clocksWentBack(former, newer *x509.Certificate) bool {
	return newer.NotBefore.Before(former.NotBefore) && newer.NotAfter.Before(former.NotAfter)
}

// staysFormer reports whether the saved certificate is worth more than the one that is being replaced.
func staysFormer(former, replaced *x509.Certificate, now time.Time) bool {
	if clocksWentBack(former, replaced) {
		return true
	}

	// The clocks were ahead, and are back in the time of the former certificate. To keep the one of the future would
	// let the host stay away for longer than enrolment.renewal_grace.
	formerIsValid := !now.Before(former.NotBefore) && !now.After(former.NotAfter)
	return formerIsValid && now.Before(replaced.NotBefore)
}

// restoreFormer replaces an expired certificate by the former one, if the clocks had gone back between the two.
func (r *Renewer) restoreFormer() error {
	r.cfg.Files.Lock()
	defer r.cfg.Files.Unlock()

	former, text, err := r.loadFormer()
	if former == nil || !clocksWentBack(former, r.cfg.Store.Own().Leaf) {
		return err
	}

	if err := atomicfile.Publish(r.cfg.CertFile, text); err != nil {
		return err
	}
	if err := r.cfg.Store.Reload(); err != nil {
		return err
	}
	r.cfg.Logger.Info("the certificate was issued under a wrong clock, using the former one again", "expires", former.NotAfter.UTC().Format(time.RFC3339))
	return nil
}

// isFromRetiredCA reports whether no trusted CA has signed the certificate in use. That happens to a former certificate
// if the CA was replaced while the clocks were wrong.
func (r *Renewer) isFromRetiredCA() bool {
	var chain []*x509.Certificate
	for _, der := range r.cfg.Store.Own().Certificate {
		if c, err := x509.ParseCertificate(der); err == nil { // the store has parsed them all
			chain = append(chain, c)
		}
	}
	return errors.As(r.cfg.Store.CheckIssuer(chain), new(x509.UnknownAuthorityError))
}
