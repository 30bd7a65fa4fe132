package agent

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"muster/consensus/certs"
)

const (
	// expiryWarning is how long before a certificate's expiry the daily warnings begin. After the expiry, an error is
	// logged every hour.
	expiryWarning = 30 * 24 * time.Hour
	renewHint     = "create a new one with muster tls cert create, replace the files, and run muster reload"
)

// watchExpiry logs certificates that expire soon or have expired, until ctx ends.
func (a *Agent) watchCertificates(ctx context.Context) {
	notices := make([]expiryNotice, len(certDoors))
	for ctx.Err() == nil {
		for i, store := range []*certs.Store{a.rpcCerts, a.httpsCerts, a.dnsCerts} {
			if store != nil {
				notices[i].log(a.logs.Logger, certDoors[i].name, store.Expiry(), time.Now())
			}
		}
		rest(ctx, 10*time.Second)
	}
}

// expiryNotice records the last log line about one certificate.
type expiryNotice struct {
	at      time.Time
	expired bool
}

// log writes a line about a certificate if one is due.
func (n *expiryNotice) log(log *slog.Logger, door string, expiry, now time.Time) {
	left, since, when := expiry.Sub(now), now.Sub(n.at), expiry.UTC().Format(time.RFC3339)
	switch {
	case left < 0 && (!n.expired || since >= time.Hour):
		log.Error("the certificate has expired", "of", door, "expired", when, "next", renewHint)
	case left >= 0 && left < expiryWarning && since >= 24*time.Hour:
		log.Warn("the certificate expires soon", "of", door, "expires", when, "next", renewHint)
	default:
		return
	}
	n.at, n.expired = now, left < 0
}

// CertError returns an error if an expired certificate prevents this agent from reaching the servers.
func (a *Agent) lockedOut() error {
	c := a.rpcCerts
	switch {
	case c == nil, !c.Expired(), !c.VerifyOutgoing() && !c.VerifyIncoming():
		return nil
	case a.view != nil && a.view.Status().Connected: // servers without verify_incoming do not ask for the certificate
		return nil
	}
	return fmt.Errorf("the certificate of the server port expired at %s; %s", c.Expiry().UTC().Format(time.RFC3339), renewHint)
}
