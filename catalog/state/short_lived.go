package state

import (
	"muster/catalog"
	"muster/catalog/command"
)

// needsHostsLevel reports whether a change uses anything that [catalog.LevelHosts] adds.
func needsHostsLevel(c *command.ChangeEnrolment) bool {
	return c.EndHosts != nil || len(c.ForgetHosts) > 0 || c.SetLink != nil || c.AdmitDatacenter != nil ||
		c.SetTrust != nil && len(c.SetTrust.Links) > 0 ||
		c.Invite != nil && (c.Invite.RevokeAfter != 0 || c.Invite.Datacenter != "")
}

func (t *tables) requireLevelFor(c *command.ChangeEnrolment) error {
	if t.level < catalog.LevelHosts && needsHostsLevel(c) {
		return catalog.Errorf(catalog.Unavailable, "short-lived hosts and linked datacenters need a newer version of muster on every server: they use rules of level %d, the cluster is at level %d",
			catalog.LevelHosts, t.level)
	}
	return t.requireEnrolmentLevel()
}

// RequireLevelFor returns an error while a change must stay out of the log, because an older server would misread it.
func (s *Snapshot) RequireLevelFor(c *command.ChangeEnrolment) error { return s.requireLevelFor(c) }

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
