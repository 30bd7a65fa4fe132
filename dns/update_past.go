package dns

import (
	"time"

	"muster/dns/tsig"
)

// maxReplayEntries limits the replay cache. Beyond it the oldest entries are dropped.
const maxReplayEntries = 1 << 16

// replayCache remembers the rcode of each update until its signature expires. A repeated message gets the same rcode
// and changes nothing, whether the client missed the reply or an attacker replays it.
type replayCache struct {
	rcodes map[string]int // by the MAC of the message
	order  []replayEntry  // oldest first
}

// maxQueueTime exceeds the time that a message can wait between its signature check and its evaluation.
const maxQueueTime = time.Minute

type replayEntry struct {
	mac     string
	expires time.Time
}

func (p *replayCache) find(s *tsig.Signature) (rcode int, known bool) {
	rcode, known = p.rcodes[s.MAC()]
	return rcode, known
}

func (p *replayCache) add(s *tsig.Signature, rcode int, now time.Time) {
	if p.rcodes == nil {
		p.rcodes = map[string]int{}
	}
	p.rcodes[s.MAC()] = rcode
	p.order = append(p.order, replayEntry{s.MAC(), s.Expires().Add(maxQueueTime)})
	for len(p.order) > maxReplayEntries || p.order[0].expires.Before(now) {
		delete(p.rcodes, p.order[0].mac)
		if p.order = p.order[1:]; len(p.order) == 0 {
			return
		}
	}
}
