package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/memberlist"

	"muster/catalog/pkg/atomicfile"
)

const (
	maxKey      = 32
	maxKeys     = 32 // the list must fit into one message
	keyringFile = "keyring.json"
)

// keyring holds this agent's keys, in memberlist and on disk.
type keyring struct {
	unsaved bool   // the file was missing or damaged at the start
	path    string // "" means that the keys are not saved
	ring    *memberlist.Keyring

	mu sync.Mutex // serializes changes
}

// keyFile is the body of keyring.json. The first key encrypts.
type keyFile struct{ Keys [][]byte }

// openKeyring loads the keys from the file. If the file is missing or damaged, it uses the given keys, and
// [keyring.saveFirst] saves them.
// It returns nil if there are no keys. differs means that the file's primary key is not the first given one.
func openKeyring(path string, given [][]byte, log *slog.Logger) (k *keyring, differs bool, err error) {
	keys := given
	unsaved := false
	if path != "" {
		var saved keyFile
		err := readFile(path, &saved)
		missing := errors.Is(err, fs.ErrNotExist)
		switch {
		case err == nil && len(saved.Keys) == 0:
			return nil, false, fmt.Errorf("keyring: %s holds no keys; remove it to gossip without encryption", path)
		case err == nil:
			keys = saved.Keys
			if differs = len(given) > 0 && !bytes.Equal(given[0], keys[0]); len(given) == 0 {
				log.Warn("encrypt is not set, and gossip is encrypted with the keys of keyring.json; remove the file to gossip without encryption", "file", path)
			}
		case !missing && !atomicfile.IsDamage(err):
			return nil, false, fmt.Errorf("keyring: %w", atomicfile.Explain(err)) // the file may be intact
		case !missing && len(given) == 0:
			// Without a key the agent would accept gossip from anybody.
			return nil, false, fmt.Errorf("keyring: %s: %w; set encrypt to the cluster's key, which `muster keyring -list` shows on another agent, and remove the file",
				path, err)
		case !missing:
			atomicfile.GiveUp(log, path, "the keys of gossip that were changed since the start of the cluster; the configured one is used. "+
				"If other agents refuse it, put the key that `muster keyring -list` shows there into encrypt, remove the file, and restart", err)
		}
		unsaved = err != nil
	}
	if len(keys) == 0 {
		return nil, false, nil
	}
	if len(keys) > maxKeys {
		return nil, false, fmt.Errorf("keyring: %d keys, at most %d", len(keys), maxKeys)
	}
	ring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return nil, false, fmt.Errorf("keyring: %w", err)
	}
	return &keyring{path: path, ring: ring, unsaved: unsaved}, differs, nil
}

// saveFirst saves keys that came from the configuration. k may be nil.
//
// The file takes precedence from then on. So it is written only when gossip starts: an agent whose start fails before
// that must not keep a key with which it has never run.
func (k *keyring) saveFirst() error {
	if k == nil || !k.unsaved {
		return nil
	}
	if err := writeFile(k.path, keyFile{k.keys()}); err != nil {
		return fmt.Errorf("keyring: %w", atomicfile.Explain(err))
	}
	return nil
}

// keyringPath returns the path of keyring.json, or "" if keys are not saved.
func keyringPath(cfg *Config) string {
	if cfg.Dir == "" || !cfg.KeepKeys {
		return ""
	}
	return filepath.Join(cfg.Dir, keyringFile)
}

// keys returns the keys, the primary first.
func (k *keyring) keys() [][]byte { return slices.Clone(k.ring.GetKeys()) }

// change applies an operation to this agent's keys. It writes the file first, so that an acknowledged change survives a
// crash.
func (k *keyring) change(op keyOp, key []byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	keys := k.keys()
	at := slices.IndexFunc(keys, func(have []byte) bool { return bytes.Equal(have, key) })
	switch {
	case op == keyList, op == keyNotPrimary && at != 0:
		return nil
	case op == keyInstall && at >= 0, op == keyRemove && at < 0:
		return nil // already done; an operation that missed some members can be repeated
	case op == keyInstall && len(keys) >= maxKeys:
		return fmt.Errorf("the keyring is full: it has %d keys", len(keys))
	case op == keyInstall:
		if err := memberlist.ValidateKey(key); err != nil {
			return err
		}
		keys = append(keys, key)
	case at < 0:
		return errors.New("the key is not installed")
	case op == keyHas:
		return nil
	case op == keyUse:
		keys = slices.Insert(slices.Delete(keys, at, at+1), 0, key)
	case at == 0:
		return errors.New("this is the primary key, which encrypts gossip: use another key first")
	default:
		keys = slices.Delete(keys, at, at+1)
	}
	if k.path != "" {
		if err := writeFile(k.path, keyFile{keys}); err != nil {
			return fmt.Errorf("the keyring cannot be written: %w", err)
		}
	}
	switch op {
	case keyInstall:
		return k.ring.AddKey(key)
	case keyUse:
		return k.ring.UseKey(key)
	default:
		return k.drop(keys, key)
	}
}

// drop removes key from the ring, which leaves the keys in left. memberlist's RemoveKey shifts an array that others
// read without a lock, unless the key is the last one. So drop first moves the key to the end; each UseKey allocates a
// new array.
func (k *keyring) drop(left [][]byte, key []byte) error {
	if have := k.keys(); !bytes.Equal(have[len(have)-1], key) {
		for _, other := range slices.Backward(left) {
			if err := k.ring.UseKey(other); err != nil {
				return err
			}
		}
	}
	return k.ring.RemoveKey(key)
}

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

// Keys returns this agent's gossip keys. The first one encrypts. Without encryption there are none.
func (p *Pool) Keys() [][]byte {
	if p.keyManager.keys == nil {
		return nil
	}
	return p.keyManager.keys.keys()
}

// KeyringFile returns the content of keyring.json for the given keys.
func KeyringFile(keys [][]byte) ([]byte, error) { return encodeFile(keyFile{keys}) }

// ReadKeyring returns the keys in a keyring.json. The first one encrypts.
func ReadKeyring(path string) ([][]byte, error) {
	var saved keyFile
	err := readFile(path, &saved)
	if err == nil && len(saved.Keys) == 0 {
		err = errors.New("it holds no keys")
	}
	return saved.Keys, err
}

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
func (p *Pool) Encryption() Encryption { return p.keyManager.encryption() }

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

// MismatchError is the error of a join that failed for a mismatch.
type MismatchError struct {
	Mismatch Mismatch
	text     string // from memberlist
}

func (e *MismatchError) Error() string { return e.text }

// MismatchOf returns the mismatch that made a join fail, if any.
func MismatchOf(err error) Mismatch {
	if e, is := errors.AsType[*MismatchError](err); is {
		return e.Mismatch
	}
	return ""
}

// mismatchIn finds the mismatch in the text of memberlist's join error. memberlist has no
// typed errors for it, and the peer's error arrives as text after "remote error".
func mismatchIn(text string) Mismatch {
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
func (t *memberTable) setMismatch(name string, why Mismatch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.byName[name]
	if e == nil || e.Status != Failed || e.Mismatch == why {
		return
	}
	if e.Mismatch = why; why != "" {
		t.log.throttled("mismatch", slog.LevelWarn, "member runs, but gossip with it fails", "member", name, "reason", string(why))
	}
	t.markChanged(e)
}
