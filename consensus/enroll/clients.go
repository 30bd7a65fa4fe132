package enroll

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/catalog/state"
	"muster/consensus/certs"
)

// clientUnit marks the certificates of enrolled clients, as the unit of their subject. An operator's own certificates
// lack it, and need no row.
const clientUnit = "enrolled client"

// CheckClient returns an error for the certificate of an enrolled client that has no row in this datacenter. Such a
// client was revoked long ago, or belongs to another datacenter with the same CA, whose revocations are not known here.
func (i Issuer) CheckClient(snap *state.Snapshot, c *x509.Certificate) error {
	switch {
	case !slices.Contains(c.Subject.OrganizationalUnit, clientUnit), snap.Trust() == nil, snap.Host(KeyOf(c)) != nil:
		return nil
	case !slices.Contains(c.DNSNames, certs.ClientName(i.Datacenter, i.Domain)):
		return fmt.Errorf("%s is a client of another datacenter", c.Subject.CommonName)
	case time.Since(certs.IssuedAt(c)) < day: // this server may not have applied its enrolment yet
		return nil
	}
	return errors.New("the certificate belongs to no enrolled host: the host is revoked, and must enroll again")
}
