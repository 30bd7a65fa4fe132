package gossip

import (
	"log/slog"
	"net/netip"
)

// This file has what only members below level 4 need. They lack [Member.Announces].

// pingRequestLevel is the first catalog level whose agents answer ping requests. Older agents would log them as
// malformed.
const pingRequestLevel = 3

// CanWitness reports whether the member's release answers ping requests.
func (m *Member) CanWitness() bool { return m.Level >= pingRequestLevel }

// pingOlder is one step of reach for a member below level 4. Such a member answers a ping request only by UDP, if at
// all, so a full state exchange tests TCP.
func (g *pinger) pingOlder(m Member, q pingRequest, alsoTCP bool) {
	if m.CanWitness() {
		g.sendPacket(m, q.encode())
	} else {
		g.launch(func() { g.reportIf(g.ping(m), q.ID) })
	}
	if alsoTCP {
		g.limited(g.streams, func() { g.reportIf(g.exchange(m), q.ID) })
	}
}

func (g *pinger) reportIf(reached bool, id uint64) {
	if reached {
		g.deliver(pingResult{ID: id, Reached: true})
	}
}

// hasOlderPeer reports whether a live member other than the named one is below level 4, and so knows no failure
// messages.
func (t *memberTable) hasOlderPeer(except string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range t.older {
		if name != except {
			return true
		}
	}
	return false
}

// leaveFor makes memberlist consider a member dead. It accepts a death only from the member itself, so this agent leaves
// in its name.
func (p *Pool) leaveFor(m Member) {
	last, known := p.members.metaOf(m.Name)
	if !known || last.Run != m.Run || !p.members.isAlive(m.Name) {
		return // it restarted, or others declared it dead first and would see it alive for a moment
	}
	data, err := last.encode()
	if err == nil {
		err = p.leaveAs(m.Name, netip.AddrPortFrom(m.Addr, m.Port), deadMemberDelegate{&delegate{p}, data}, []string{p.addr.String()})
	}
	if err != nil && p.ctx.Err() == nil {
		p.log.throttled("declare dead", slog.LevelWarn, "cannot announce the failure of a member; other agents will detect it later", "member", m.Name, "error", err)
	}
}

// deadMemberDelegate returns the failed member's last metadata.
type deadMemberDelegate struct {
	*delegate
	meta []byte
}

// NodeMeta implements memberlist.Delegate.
func (d deadMemberDelegate) NodeMeta(int) []byte { return d.meta }
