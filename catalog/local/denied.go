package local

import (
	"crypto/sha256"
	"time"

	"muster/catalog/command"
)

// deniedPause is how long a write that ACLs refuse rests, unless tokens or policies change. It grows no better by itself.
const deniedPause = 15 * time.Second

// denied remembers writes that ACLs refuse, so that they neither hold up the others nor cost the cluster much.
type denied struct {
	until map[[sha256.Size]byte]time.Time // when to try again, by command and token
	acls  uint64                          // index of the tokens and policies that refused
}

// due returns the steps to try now, with the fallbacks in place of those that rest. What ACLs have refused is tried again once they have changed.
func (d *denied) due(steps []step, acls uint64, now time.Time) []step {
	if len(d.until) == 0 {
		return steps
	}
	if acls != d.acls {
		d.until = nil
		return steps
	}
	var out []step
	for _, s := range steps {
		if now.Before(d.until[printOf(&s)]) {
			out = append(out, d.due(s.fallback, acls, now)...)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// note makes a refused step rest.
func (d *denied) note(s *step, acls uint64, now time.Time) {
	if d.until == nil {
		d.until = map[[sha256.Size]byte]time.Time{}
	}
	for print, until := range d.until {
		if now.Sub(until) > deniedPause { // nobody wants it any more
			delete(d.until, print)
		}
	}
	d.acls = acls
	d.until[printOf(s)] = now.Add(deniedPause)
}

// printOf identifies a command with its token.
func printOf(s *step) [sha256.Size]byte {
	body, err := command.Encode(s.command)
	if err != nil {
		return [sha256.Size]byte{} // nobody could send it either
	}
	return sha256.Sum256(append(body, s.secret...))
}
