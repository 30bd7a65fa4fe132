// Package certstore loads the certificates of the agent's listeners, and warns before they expire.
package certstore

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
	"muster/consensus/certs"
)

// Stores holds the certificates of each listener. A nil store means plaintext.
type Stores struct{ RPC, HTTPS, DNS *certs.Store }

// all returns the stores in the order of tlsListeners.
func (s Stores) all() []*certs.Store { return []*certs.Store{s.RPC, s.HTTPS, s.DNS} }

// tlsListeners are the listeners that can have certificates, in the order of [Stores.all].
var tlsListeners = []struct {
	name string
	open func(*config.Config) bool
	cfg  func(*config.Config) certs.Config
}{
	{"the server port", func(*config.Config) bool { return true }, (*config.Config).RPCCerts},
	{"https", func(c *config.Config) bool { return len(c.HTTPSListen()) > 0 }, (*config.Config).HTTPSCerts},
	{"dns", (*config.Config).EncryptsDNS, (*config.Config).DNSCerts},
}

// Load reads the certificates of all listeners.
func Load(cfg *config.Config) (Stores, error) {
	stores := make([]*certs.Store, len(tlsListeners))
	for i, d := range tlsListeners {
		c := d.cfg(cfg)
		if !c.On() || !d.open(cfg) {
			continue
		}
		var err error
		if stores[i], err = certs.New(c); err != nil {
			return Stores{}, fmt.Errorf("tls of %s: %w", d.name, err)
		}
	}
	return Stores{stores[0], stores[1], stores[2]}, nil
}

// LogWarnings logs what is unusual about the loaded certificates.
func (s Stores) LogWarnings(log *slog.Logger) {
	for i, store := range s.all() {
		if store == nil {
			continue
		}
		for _, w := range store.Warnings() {
			log.Warn("certificates", "of", tlsListeners[i].name, "warning", w)
		}
	}
}

// Prepare reads the certificates of a new configuration. They take effect when the returned changes are committed.
func (s Stores) Prepare(next *config.Config, log *slog.Logger) ([]*certs.Change, error) {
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

// WatchExpiry logs certificates that expire soon, have expired or are not valid yet, until ctx ends. enrolled means that the agent
// renews the certificate of the server port.
func (s Stores) WatchExpiry(ctx context.Context, log *slog.Logger, enrolled bool) {
	notices := make([]expiryNotice, len(tlsListeners))
	if enrolled {
		notices[0].hint = enrolledHint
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
	hint    string // empty: renewHint
}

// log writes a line about a certificate if one is due.
func (n *expiryNotice) log(log *slog.Logger, listener string, start, expiry, now time.Time) {
	left, since, when := expiry.Sub(now), now.Sub(n.at), expiry.UTC().Format(time.RFC3339)
	early := now.Before(start)
	switch errorDue := !n.invalid || since >= time.Hour; {
	case early && errorDue:
		log.Error("the certificate is not valid yet", "of", listener, "valid_from", start.UTC().Format(time.RFC3339), "next", clockHint+cmp.Or(n.hint, renewHint))
	case left < 0 && errorDue:
		log.Error("the certificate has expired", "of", listener, "expired", when, "next", cmp.Or(n.hint, renewHint))
	case left >= 0 && left < expiryWarning && since >= 24*time.Hour:
		log.Warn("the certificate expires soon", "of", listener, "expires", when, "next", cmp.Or(n.hint, renewHint))
	default:
		return
	}
	n.at, n.invalid = now, early || left < 0
}

// What an operator does about a certificate that is outside its time.
const (
	renewHint = "create a new one with muster tls cert create, replace the files, and run muster reload"
	// enrolledHint is for the server port of an enrolled agent.
	enrolledHint = "the agent renews it by itself, and `muster doctor` says why that fails"
	// clockHint is for a certificate that is not valid yet.
	clockHint = "set this machine's clock. If the clock is right, "
)

// ServerPortError returns an error with a remedy if the certificate of the server port is outside its time.
func ServerPortError(c *certs.Store, enrolled bool) error {
	hint := renewHint
	if enrolled {
		hint = enrolledHint
	}
	switch {
	case c.Early():
		return fmt.Errorf("the certificate of the server port is not valid before %s; %s", c.Start().UTC().Format(time.RFC3339), clockHint+hint)
	case c.Expired():
		return fmt.Errorf("the certificate of the server port expired at %s; %s", c.Expiry().UTC().Format(time.RFC3339), hint)
	}
	return nil
}

// CheckDomain returns an error if a client would stop trusting its servers after a reload from old to next.
func CheckDomain(old, next *config.Config) error {
	if next.Server || !next.TLS.RPC.VerifyServerHostname || catalog.EqualFold(old.DNS.Domain, next.DNS.Domain) {
		return nil
	}
	return fmt.Errorf("domain: this agent only trusts servers with a certificate for %s, because of verify_server_hostname. "+
		"If the certificate of every server also has the name %s, restart this agent; otherwise set domain back to %q",
		certs.ServerName(old.Datacenter, old.DNS.Domain), certs.ServerName(next.Datacenter, next.DNS.Domain), old.DNS.Domain)
}
