package config

import (
	"fmt"
	"io"
)

// Secret holds bytes that must not be shown. Printing, logging and JSON reveal only whether it is set. Convert it to
// []byte to use it.
type Secret []byte

// String returns "(hidden)", or "" for an empty secret.
func (s Secret) String() string {
	if len(s) == 0 {
		return ""
	}
	return "(hidden)"
}

// Format implements fmt.Formatter, so that every verb prints String.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, s.String()) }

// MarshalText implements encoding.TextMarshaler for slog and JSON.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }
