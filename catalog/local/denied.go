package local

import (
	"crypto/sha256"
	"time"

	"muster/catalog/command"
)

// deniedPause is the delay before a write that ACLs denied is retried. A change of tokens or policies ends it early.
const deniedPause = 15 * time.Second

// deniedWrites remembers writes that ACLs denied, so that they neither block other writes nor load the servers.
type deniedWrites struct {
	until    map[[sha256.Size]byte]time.Time // retry time, by hash of command and token
	aclIndex uint64                          // ACL index at the last denial
}

// due returns the steps to try now. A step that is backing off is replaced by its fallback. A new ACL index ends all
// backoffs.
func (d *deniedWrites) due(steps []step, aclIndex uint64, now time.Time) []step {
	if len(d.until) == 0 {
		return steps
	}
	if aclIndex != d.aclIndex {
		d.until = nil
		return steps
	}
	var out []step
	for _, s := range steps {
		if now.Before(d.until[hashStep(&s)]) {
			out = append(out, d.due(s.fallback, aclIndex, now)...)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// add starts the backoff of a denied step.
func (d *deniedWrites) add(s *step, aclIndex uint64, now time.Time) {
	if d.until == nil {
		d.until = map[[sha256.Size]byte]time.Time{}
	}
	for hash, until := range d.until {
		if now.Sub(until) > deniedPause { // it was not retried, so it is obsolete
			delete(d.until, hash)
		}
	}
	d.aclIndex = aclIndex
	d.until[hashStep(s)] = now.Add(deniedPause)
}

// hashStep identifies a command together with its token.
func hashStep(s *step) [sha256.Size]byte {
	body, err := command.Encode(s.command)
	if err != nil {
		return [sha256.Size]byte{} // such a command cannot be sent either
	}
	return sha256.Sum256(append(body, s.secret...))
}
