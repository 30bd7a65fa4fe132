package gossip

import (
	"errors"
	"log/slog"
	"strings"
)

// Encryption is the stage of an agent's gossip encryption. A running cluster moves one stage at a time, in either
// direction, agent by agent. Agents in the same or in adjacent stages understand each other.
type Encryption uint8

// The stages, in order.
const (
	EncryptionUnknown  Encryption = iota // the member's release does not report it
	EncryptionOff                        // no key
	EncryptionAccepted                   // has the key, sends plaintext, accepts both
	EncryptionSent                       // sends ciphertext, accepts both
	EncryptionRequired                   // refuses plaintext
)

// String returns the name of the stage, or "" if it is unknown.
func (e Encryption) String() string {
	return [...]string{"", "off", "accepted", "sent", "required"}[e]
}

// errSendPlainOnly refuses a combination in which agents would reject each other's messages.
var errSendPlainOnly = errors.New("an agent that sends plain text must accept it, too")

func (c *Config) encryption(hasKey bool) Encryption {
	switch {
	case !hasKey:
		return EncryptionOff
	case c.SendPlain:
		return EncryptionAccepted
	case c.AcceptPlain:
		return EncryptionSent
	}
	return EncryptionRequired
}

// Encryption returns this agent's encryption stage.
func (p *Pool) Encryption() Encryption { return p.cfg.encryption(p.keys != nil) }

// Mismatch says why this agent and another running one cannot read each other's gossip. It is empty if they can.
type Mismatch string

// The mismatches.
const (
	NoKeyHere    Mismatch = "this agent has no gossip key, and the other encrypts"
	NoKeyThere   Mismatch = "the other agent has no gossip key, and this one encrypts"
	PlainRefused Mismatch = "this agent sends plain text, and the other refuses that"
	PlainSent    Mismatch = "the other agent sends plain text, and this one refuses that"
	OtherKey     Mismatch = "the gossip keys differ"
)

// MismatchIn finds the mismatch in the text of a join error, such as that of JoinError. memberlist has no typed errors
// for it, and the peer's error arrives as text after "remote error".
func MismatchIn(text string) Mismatch {
	_, remote, theirs := strings.Cut(text, "remote error: ")
	if theirs {
		text = remote
	}
	noKey := strings.Contains(text, "remote state is encrypted and encryption is not configured")
	plain := strings.Contains(text, "encryption is configured but remote state is not encrypted")
	switch {
	case noKey && theirs:
		return NoKeyThere
	case noKey:
		return NoKeyHere
	case plain && theirs:
		return PlainRefused
	case plain:
		return PlainSent
	case strings.Contains(text, "no installed keys could decrypt"):
		return OtherKey
	}
	return ""
}

// setMismatch records why gossip with a failed member does not work.
func (b *memberTable) setMismatch(name string, why Mismatch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.byName[name]
	if e == nil || e.Status != Failed || e.Mismatch == why {
		return
	}
	if e.Mismatch = why; why != "" {
		b.log.throttled("mismatch", slog.LevelWarn, "member runs, but gossip with it fails", "member", name, "reason", string(why))
	}
	b.markChanged()
}
