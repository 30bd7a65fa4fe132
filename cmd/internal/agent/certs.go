package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/config"
	"muster/consensus/certs"
)

// certStores holds the certificates of each listener. A nil store means plaintext.
type certStores struct{ rpc, https, dns *certs.Store }

// all returns the stores in the order of tlsListeners.
func (s certStores) all() []*certs.Store { return []*certs.Store{s.rpc, s.https, s.dns} }

// tlsListeners are the listeners that can have certificates, in the order of [certStores.all].
var tlsListeners = []struct {
	name string
	open func(*config.Config) bool
	cfg  func(*config.Config) certs.Config
}{
	{"the server port", func(*config.Config) bool { return true }, (*config.Config).RPCCerts},
	{"https", func(c *config.Config) bool { return len(c.HTTPSListen()) > 0 }, (*config.Config).HTTPSCerts},
	{"dns", (*config.Config).EncryptsDNS, (*config.Config).DNSCerts},
}

// loadCerts reads the certificates of all listeners.
func loadCerts(cfg *config.Config) (certStores, error) {
	stores := make([]*certs.Store, len(tlsListeners))
	for i, d := range tlsListeners {
		c := d.cfg(cfg)
		if !c.On() || !d.open(cfg) {
			continue
		}
		var err error
		if stores[i], err = certs.New(c); err != nil {
			return certStores{}, fmt.Errorf("tls of %s: %w", d.name, err)
		}
	}
	return certStores{stores[0], stores[1], stores[2]}, nil
}

func (s certStores) logWarnings(log *slog.Logger) {
	for i, store := range s.all() {
		if store == nil {
			continue
		}
		for _, w := range store.Warnings() {
			log.Warn("certificates", "of", tlsListeners[i].name, "warning", w)
		}
	}
}

// prepare reads the certificates of a new configuration. They take effect when the returned changes are committed.
func (s certStores) prepare(next *config.Config, log *slog.Logger) ([]*certs.Change, error) {
	var changes []*certs.Change
	for i, store := range s.all() {
		if store == nil {
			continue
		}
		d := tlsListeners[i]
		change, err := store.Prepare(d.cfg(next))
		if err != nil {
			return nil, fmt.Errorf("tls of %s: %w", d.name, err)
		}
		for _, w := range change.Warnings() {
			log.Warn("certificates", "of", d.name, "warning", w)
		}
		changes = append(changes, change)
	}
	return changes, nil
}

// expiryWarning is how long before a certificate's expiry the daily warnings begin. After the expiry, an error is
// logged every hour.
const expiryWarning = 30 * 24 * time.Hour

// watchExpiry logs certificates that expire soon, have expired or are not valid yet, until ctx ends. enrolled means that the agent
// renews the certificate of the server port.
func (s certStores) watchExpiry(ctx context.Context, log *slog.Logger, enrolled bool) {
	notices := make([]expiryNotice, len(tlsListeners))
	if enrolled {
		notices[0].hint = cluster.EnrolledHint
	}
	for ctx.Err() == nil {
		for i, store := range s.all() {
			if store != nil {
				notices[i].log(log, tlsListeners[i].name, store.Start(), store.Expiry(), time.Now())
			}
		}
		_ = wait.Sleep(ctx, 10*time.Second)
	}
}

// expiryNotice records the last log line about one certificate.
type expiryNotice struct {
	at      time.Time
	invalid bool
	hint    string // empty: cluster.RenewHint
}

// log writes a line about a certificate if one is due.
func (n *expiryNotice) log(log *slog.Logger, listener string, start, expiry, now time.Time) {
	left, since, when := expiry.Sub(now), now.Sub(n.at), expiry.UTC().Format(time.RFC3339)
	early := now.Before(start)
	switch errorDue := !n.invalid || since >= time.Hour; {
	case early && errorDue:
		log.Error("the certificate is not valid yet", "of", listener, "valid_from", start.UTC().Format(time.RFC3339), "next", cluster.ClockHint+cmp.Or(n.hint, cluster.RenewHint))
	case left < 0 && errorDue:
		log.Error("the certificate has expired", "of", listener, "expired", when, "next", cmp.Or(n.hint, cluster.RenewHint))
	case left >= 0 && left < expiryWarning && since >= 24*time.Hour:
		log.Warn("the certificate expires soon", "of", listener, "expires", when, "next", cmp.Or(n.hint, cluster.RenewHint))
	default:
		return
	}
	n.at, n.invalid = now, early || left < 0
}
