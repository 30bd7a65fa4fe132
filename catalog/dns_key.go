package catalog

import (
	"strings"

	"muster/catalog/dynamic"
)

// SetTSIGKey creates a key, or changes one if Update is set. An update without a secret or algorithm keeps the stored
// one. It requires level 3.
type SetTSIGKey struct {
	Key    dynamic.Key
	Update bool `json:",omitempty"`
}

// DeleteTSIGKey deletes a key. Its records stay.
type DeleteTSIGKey struct{ Name string }

func (*SetTSIGKey) kind() kind    { return kindSetTSIGKey }
func (*DeleteTSIGKey) kind() kind { return kindDeleteTSIGKey }

// resTSIGKeys is the resource of all TSIG keys. Followers do not receive it, because client agents need no secrets.
const resTSIGKeys = "tsig-keys"

func tsigKeysLayout() *layout[dynamic.Key] {
	return &layout[dynamic.Key]{
		indexes: []index[dynamic.Key]{{order: func(a, b *dynamic.Key) int { return strings.Compare(a.Name, b.Name) }}},
		watches: func(*dynamic.Key, func(watchKey)) {}, // watched through their resource
	}
}

func tsigKeyNamed(name string) Span[dynamic.Key] {
	return func(k *dynamic.Key) int { return strings.Compare(k.Name, name) }
}

func applySetTSIGKey(t *tx, c *SetTSIGKey) (Result, error) {
	if err := t.requireDNSLevel(); err != nil {
		return Result{}, err
	}
	k := c.Key
	old := t.tsigKeys.first(byID, tsigKeyNamed(k.Name))
	switch {
	case c.Update && old == nil:
		return Result{}, Errorf(NotFound, "there is no key %q", k.Name)
	case !c.Update && old != nil:
		return Result{}, Errorf(Conflict, "there is a key %q already", k.Name)
	case old == nil && t.tsigKeys.len() >= dynamic.MaxKeys:
		return Result{}, Errorf(TooLarge, "there are %d keys, which is the limit", dynamic.MaxKeys)
	}
	k.CreateIndex, k.ModifyIndex = t.index, t.index
	if old != nil {
		k.CreateIndex = old.CreateIndex
		if len(k.Secret) == 0 {
			k.Secret = old.Secret
		}
		if k.Algorithm == "" {
			k.Algorithm = old.Algorithm
		}
	}
	if err := k.Check(); err != nil {
		return Result{}, Errorf(Invalid, "%w", err)
	}
	put(t, &t.tsigKeys, &k)
	t.touch(resTSIGKeys)
	return Result{OK: true}, nil
}

func applyDeleteTSIGKey(t *tx, c *DeleteTSIGKey) (Result, error) {
	if err := t.requireDNSLevel(); err != nil {
		return Result{}, err
	}
	old := t.tsigKeys.first(byID, tsigKeyNamed(c.Name))
	if old == nil {
		return Result{}, Errorf(NotFound, "there is no key %q", c.Name)
	}
	remove(t, &t.tsigKeys, old)
	t.touch(resTSIGKeys)
	return Result{OK: true}, nil
}

func (t *tables) requireDNSLevel() error {
	if t.level < LevelDNS {
		return Errorf(Unavailable, "dynamic DNS updates need a newer version of muster on every server: they use rules of level %d, the cluster is at level %d", LevelDNS, t.level)
	}
	return nil
}

// RequireDNSLevel returns an error while commands for TSIG keys and DNS records must stay out of the log. Senders call
// it first, because a server stops at a command that it does not know.
func (s *Snapshot) TakesDNS() error { return s.requireDNSLevel() }

// TSIGKey returns the key with the given name, ignoring case, or nil. Client agents hold no keys.
func (s *Snapshot) TSIGKey(name string) *dynamic.Key {
	return s.tsigKeys.first(byID, tsigKeyNamed(dynamic.KeyName(name)))
}

// TSIGKeys returns all keys with their secrets, sorted by name.
func (s *Snapshot) TSIGKeys() ([]*dynamic.Key, QueryIndex) {
	return collect(s.tsigKeys.rows(byID, nil)), s.queryIndex(resTSIGKeys, resRestored)
}
