// Package dynamic defines the TSIG keys and records of dynamic DNS updates (RFC 2136), their limits, and which names a
// key may write. Package catalog/state stores them, and package dns/update turns messages into changes.
package dynamic

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Algorithms lists the supported TSIG algorithms, default first. Those older than SHA-256 are not supported (RFC 8945
// section 6).
var Algorithms = []string{"hmac-sha256", "hmac-sha384", "hmac-sha512"}

// Limits of keys.
const (
	MaxKeys = 1000

	minSecret, maxSecret = 16, 256 // bytes
	maxKeyName           = 128
	maxPatterns          = 64
	minLifetime          = time.Second
)

// Key is a TSIG key (RFC 8945) with its permissions.
type Key struct {
	Name      string // a domain name in lower case, without a trailing dot
	Algorithm string
	Secret    Secret
	// Transfer allows zone transfers.
	Transfer bool `json:",omitempty"`
	// Names lists what updates may write. A * matches one or more labels, and a network matches its reverse names.
	Names []string `json:",omitempty"`
	// Lifetime is how long a record stays after its last write. 0 means until it is deleted.
	Lifetime time.Duration `json:",omitempty"`

	CreateIndex, ModifyIndex uint64
}

// KeyName returns a key's name in its stored form.
func KeyName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// Check returns an error if the key is malformed.
func (k *Key) Check() error {
	if err := checkKeyName(k.Name); err != nil {
		return fieldError("Name", "%w", err)
	}
	if !slices.Contains(Algorithms, k.Algorithm) {
		return fieldError("Algorithm", "%q is not one of %s", k.Algorithm, strings.Join(Algorithms, ", "))
	}
	if n := len(k.Secret); n < minSecret || n > maxSecret {
		return fieldError("Secret", "it has %d octets, %d to %d are allowed", n, minSecret, maxSecret)
	}
	if k.Lifetime != 0 && k.Lifetime < minLifetime {
		return fieldError("Lifetime", "%v is less than %v", k.Lifetime, minLifetime)
	}
	if len(k.Names) > maxPatterns {
		return fieldError("Names", "there are %d, the limit is %d", len(k.Names), maxPatterns)
	}
	for i, text := range k.Names {
		if _, err := parsePattern(text); err != nil {
			return fieldError(fmt.Sprintf("Names[%d]", i), "%w", err)
		}
	}
	if len(k.Names) == 0 && !k.Transfer {
		return fieldError("Names", "the key may write no names and transfer no zone, so it is of no use")
	}
	return nil
}

// fieldError returns an error that starts with a field's name in requests.
func fieldError(field, format string, args ...any) error {
	return fmt.Errorf("%s: "+format, append([]any{field}, args...)...)
}

func checkKeyName(name string) error {
	switch {
	case name == "":
		return errors.New("it is missing")
	case len(name) > maxKeyName:
		return fmt.Errorf("%.20q... has %d octets, the limit is %d", name, len(name), maxKeyName)
	case name != KeyName(name):
		return fmt.Errorf("%q is not in lower case without a dot at its end", name)
	}
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > maxLabel || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return fmt.Errorf("%q: use letters, digits, '-' and '_', and single dots", name)
		}
	}
	return nil
}

// MayWrite reports whether the key's patterns match a name. The caller checks for reserved names.
func (k *Key) MayWrite(n Name) bool {
	return slices.ContainsFunc(k.Names, func(text string) bool {
		p, err := parsePattern(text)
		return err == nil && p.matches(n)
	})
}

// Secret is a TSIG key's shared secret. Formatting and logging hide it. JSON includes it, for the raft log.
type Secret []byte

const hidden = "(secret)"

// Format implements fmt.Formatter for all verbs.
func (Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, hidden) }

// LogValue implements slog.LogValuer.
func (Secret) LogValue() slog.Value { return slog.StringValue(hidden) }

// LogValue implements slog.LogValuer. Without it, a JSON handler would log the secret.
func (k Key) LogValue() slog.Value { return slog.StringValue(k.Name) }

// pattern matches names that a key may write.
type pattern struct {
	labels   []string
	star     int // position of the * label, or -1
	absolute bool
	network  netip.Prefix // instead of labels
}

// parsePattern parses a network, or a name with at most one * label.
func parsePattern(text string) (p pattern, err error) {
	if strings.Contains(text, "/") {
		if p.network, err = netip.ParsePrefix(text); err != nil || p.network != p.network.Masked() {
			return p, fmt.Errorf("%q is not a network such as 10.1.0.0/16", text)
		}
		return p, nil
	}
	n, err := ParseName(text)
	if err != nil {
		return p, err
	}
	p.labels, p.absolute, p.star = n.Labels(), n.Absolute(), -1
	for i, l := range p.labels {
		switch {
		case l != "*" && strings.Contains(l, "*"):
			return p, fmt.Errorf("%q: * stands for whole labels", text)
		case l == "*" && p.star >= 0:
			return p, fmt.Errorf("%q has more than one *", text)
		case l == "*":
			p.star = i
		}
	}
	if p.absolute && p.labels[len(p.labels)-1] != "arpa" {
		return p, fmt.Errorf("%q ends with a dot: write names relative to the domain, such as *.dhcp; only reverse names (in-addr.arpa., ip6.arpa.) are absolute", text)
	}
	return p, nil
}

func (p pattern) matches(n Name) bool {
	if p.network.IsValid() {
		a, ok := n.Address()
		return ok && p.network.Contains(a)
	}
	labels := n.Labels()
	if p.absolute != n.Absolute() || len(labels) < len(p.labels) || p.star < 0 && len(labels) != len(p.labels) {
		return false
	}
	for i, l := range p.labels {
		at := i
		if p.star >= 0 && i > p.star {
			at += len(labels) - len(p.labels)
		}
		if i != p.star && labels[at] != l {
			return false
		}
	}
	return true
}
