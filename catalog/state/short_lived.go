package state

import (
	"muster/catalog/command"
)

// endHosts revokes short-lived hosts, and notes the time. For a host that an operator has revoked, it only notes the time.
func (t *tx) endHosts(c *command.EndHosts) {
	for _, key := range c.Keys {
		h := t.host(key)
		if h == nil || !h.ShortLived() || !h.Ended.IsZero() {
			continue
		}
		ended := *h
		if ended.Ended = c.At; h.Revoked {
			put(t, &t.hosts, &ended)
		} else {
			t.revokeHost(&ended)
		}
	}
}

// forgetHosts deletes the rows of short-lived hosts that are revoked.
func (t *tx) forgetHosts(keys []string) {
	for _, key := range keys {
		if h := t.host(key); h != nil && h.ShortLived() && h.Revoked {
			remove(t, &t.hosts, h)
		}
	}
}
