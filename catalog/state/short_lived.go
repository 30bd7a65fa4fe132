package state

import (
	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
)

// endHosts revokes short-lived hosts, and notes the time. For a marked host that is revoked already, it only notes the time.
func (t *tx) endHosts(c *command.EndHosts) {
	for _, key := range c.Keys {
		h := t.host(key)
		if h == nil || !h.Marked || !h.Ended.IsZero() {
			continue
		}
		ended := *h
		if ended.Ended = c.At; h.Revoked {
			put(t, &t.hosts, &ended)
		} else if h.ShortLived() {
			_, hasToken := t.acl.Token(h.Token) // an operator may have deleted it to lock the host out
			ended.Lapsed = hasToken && t.level >= catalog.LevelReturns
			t.revokeHost(&ended)
		}
	}
}

// forgetHosts deletes the rows of marked hosts that are revoked.
func (t *tx) forgetHosts(keys []string) {
	for _, key := range keys {
		h := t.host(key)
		if h == nil || !h.Marked || !h.Revoked {
			continue
		}
		remove(t, &t.hosts, h)
		if !h.ShortLived() && t.trust != nil && h.Enrolled.After(t.trust.Forgotten) {
			trust := *t.trust
			trust.Forgotten, t.trust = h.Enrolled, &trust
		}
	}
}

// mayHaveForgotten reports whether a host without a row may be one that was revoked here.
func (t *tables) mayHaveForgotten(h *enrolment.Host) bool {
	return h.ShortLived() || h.Marked && t.trust != nil && !h.Enrolled.After(t.trust.Forgotten)
}
