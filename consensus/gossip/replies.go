package gossip

import (
	"sync"
	"time"
)

// UDP counts as silent after this many probe intervals without a reply, and never before minUDPSilence.
const (
	silentProbes  = 15
	minUDPSilence = 15 * time.Second
)

// udpReplies records when members answer this agent's probes over UDP. It only diagnoses.
//
// A blocked UDP port is easy to miss: memberlist repeats each probe over TCP, so all members stay alive and the health
// score stays 0. Packets that arrive prove only one direction, and a reply proves both.
type udpReplies struct {
	mu           sync.Mutex
	last         time.Time // zero before the first reply
	waitingSince time.Time // the last reply, or when the agent was last alone
}

func (r *udpReplies) received() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.last = time.Now()
	r.waitingSince = r.last
}

// startWaiting forgets the time in which the agent had nobody to probe.
func (r *udpReplies) startWaiting() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.waitingSince = time.Now()
}

// LastUDPReply returns how long ago a member last answered a probe over UDP. ok is false if none ever has.
func (p *Pool) LastUDPReply() (age time.Duration, ok bool) {
	p.udp.mu.Lock()
	defer p.udp.mu.Unlock()

	return time.Since(p.udp.last), !p.udp.last.IsZero()
}

// UDPSilence returns how long the agent has probed live members without any reply over UDP. It returns 0 as long as a
// few lost packets can explain that.
func (p *Pool) UDPSilence() time.Duration {
	if p.members.countPeers() == 0 {
		return 0
	}

	p.udp.mu.Lock()
	defer p.udp.mu.Unlock()

	silence := time.Since(p.udp.waitingSince)
	if silence < max(minUDPSilence, silentProbes*p.cfg.Timing.ProbeInterval) {
		return 0
	}
	return silence
}
