package gossip

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
)

// fingerprintSize differs from the key sizes (16, 24 and 32 bytes), so that the two can be told apart.
const fingerprintSize = 20

// fingerprint replaces a key in a reply that is sent in plaintext.
func fingerprint(key []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte("muster gossip key"))
	return h.Sum(nil)[:fingerprintSize]
}

// hideKeys replaces the keys of a reply with their fingerprints.
func (m *keyReply) hideKeys() {
	for i, key := range m.Keys {
		m.Keys[i] = fingerprint(key)
	}
}

// restoreKeys replaces fingerprints with the matching keys of own. An unknown one becomes nil and sets the reply's
// error.
func (m *keyReply) restoreKeys(own [][]byte) {
	for i, shown := range m.Keys {
		if len(shown) != fingerprintSize {
			continue
		}
		m.Keys[i] = nil
		for _, key := range own {
			if bytes.Equal(fingerprint(key), shown) {
				m.Keys[i] = key
			}
		}
		if m.Keys[i] == nil && m.Err == "" {
			m.Err = string(OtherKey)
		}
	}
}
