package certs

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"muster/catalog/pkg/wait"
)

// Stores holds the certificates of each listener. A nil store means plaintext.
type Stores struct{ RPC, HTTPS, DNS *Store }

// Listeners has the settings of the server port, of HTTPS and of DNS, in this order.
type Listeners [3]Config

var listenerNames = [...]string{"the server port", "https", "dns"}

func (s Stores) all() []*Store { return []*Store{s.RPC, s.HTTPS, s.DNS} }

// Load reads the certificates of the listeners that use TLS, and logs what is unusual about them.
func (l Listeners) Load(log *slog.Logger) (_ Stores, err error) {
	var stores [len(l)]*Store
	for i, cfg := range l {
		if !cfg.On() {
			continue
		}
		if stores[i], err = New(cfg); err != nil {
			return Stores{}, fmt.Errorf("tls of %s: %w", listenerNames[i], err)
		}
		for _, w := range stores[i].Warnings() {
			log.Warn("certificates", "of", listenerNames[i], "warning", w)
		}
	}
	return Stores{stores[0], stores[1], stores[2]}, nil
}

// Check returns the error that Load would return.
func (l Listeners) Check() error {
	_, err := l.Load(slog.New(slog.DiscardHandler))
	return err
}

// Prepare reads the certificates of a new configuration. They take effect when the returned changes are committed.
func (s Stores) Prepare(next Listeners, log *slog.Logger) (changes []*Change, _ error) {
	for i, store := range s.all() {
		if store == nil {
			continue
		}
		change, err := store.Prepare(next[i])
		if err != nil {
			return nil, fmt.Errorf("tls of %s: %w", listenerNames[i], err)
		}
		for _, w := range change.Warnings() {
			log.Warn("certificates", "of", listenerNames[i], "warning", w)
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
	notices := make([]expiryNotice, len(listenerNames))
	if enrolled {
		notices[0].hint = enrolledHint
	}
	for ctx.Err() == nil {
		for i, store := range s.all() {
			if store.Loaded() {
				notices[i].log(log, listenerNames[i], store.Start(), store.Expiry(), time.Now())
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
func ServerPortError(c *Store, enrolled bool) error {
	hint := renewHint
	if enrolled {
		hint = enrolledHint
	}
	switch {
	case c.Early():
		return fmt.Errorf("the certificate of the server port is not valid before %s, and it is %s here; %s",
			formatTime(c.Start()), formatTime(time.Now()), clockHint+hint)
	case c.Expired():
		return fmt.Errorf("the certificate of the server port expired at %s, and it is %s here; %s",
			formatTime(c.Expiry()), formatTime(time.Now()), hint)
	}
	return nil
}
