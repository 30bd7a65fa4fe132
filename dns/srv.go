package dns

import (
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/dns/balance"
)

// minSRVSize is the size of the smallest SRV record: a compressed owner and the root as target.
const minSRVSize = 2 + RecordFixed + 6 + 1

// srvAnswer answers with one SRV record per target and port (RFC 2782). The additional section has each target's
// addresses once.
func (l *lookup) srvAnswer(live []candidate, ttl uint32) Answer {
	type endpoint struct {
		target string
		port   int
	}
	live = l.prefer(filterCandidates(live, func(c *candidate) bool { return !c.at.none() }))
	set, targets, shares := make([]*candidate, 0, len(live)), make([]string, 0, len(live)), make([]balance.Share, 0, len(live))
	at := make(map[endpoint]int, len(live))
	for n := range live {
		c := &live[n]
		t := l.target(c.Node, c.at)
		key := endpoint{catalog.Fold(t), c.Instance.Port}
		i, dup := at[key]
		l.snap.markCoupled(dup || c.at.host != "")
		if dup {
			if c.share().Better(shares[i]) {
				set[i], shares[i] = c, c.share()
			}
			continue
		}
		at[key] = len(set)
		set, targets, shares = append(set, c), append(targets, t), append(shares, c.share())
	}
	picks := l.pick(shares, l.limit(len(set), 0))
	answer, records := make([]dns.RR, len(picks)), make([]dns.SRV, len(picks))
	g := glue{lookup: l, ttl: ttl, seen: map[string]bool{}}
	bare := l.noGlue || len(picks) > dns.MaxMsgSize/minSRVSize // glue would never fit
	for n, i := range picks {
		records[n] = dns.SRV{
			Hdr: header(l.name, dns.TypeSRV, ttl), Priority: uint16(set[i].priority()),
			Weight: uint16(set[i].weight), Port: uint16(set[i].Instance.Port), Target: targets[i],
		}
		answer[n] = &records[n]
		if !bare && g.add(targets[i], *set[i]) && l.cfg.EnableAdditionalNodeMetaTXT {
			g.records = append(g.records, metaTXT(targets[i], set[i].Node.Meta, ttl, everyKey)...)
		}
	}
	a := l.found(answer, NoSuchType)
	a.Extra = g.records
	return a
}

// target returns the SRV or NS target of an instance, or "" if it has no address. That is its host name if it has one,
// or else its node's name. It is a HEX.addr name if the instance has its own address, or if the node's name is invalid
// or hidden by ACLs.
func (l *lookup) target(n *catalog.Node, at addresses) string {
	switch {
	case at.none():
		return ""
	case at.host != "":
		return at.host
	case !at.own && catalog.ValidNodeName(n.Name) == nil && l.snap.visible(acl.Node, n.Name):
		name := under(n.Name+".node."+l.dc, l.domain)
		if _, ok := dns.IsDomainName(name); ok {
			return name
		}
	}
	return targetLabel(at) + ".addr." + l.dc + "." + l.domain
}

// glue collects the additional section: the addresses of targets, each target once.
type glue struct {
	*lookup
	ttl     uint32
	seen    map[string]bool
	records []dns.RR
}

// add adds the addresses of an instance's target. It reports false if the target was added before.
func (g *glue) add(target string, c candidate) bool {
	key := catalog.Fold(target)
	if g.seen[key] {
		return false
	}
	g.seen[key] = true
	if c.at.host != "" {
		g.addHost(target)
		return true
	}
	for _, a := range c.at.all() {
		g.records = append(g.records, addressRecord(target, a, g.ttl))
	}
	return true
}

// addHost adds the addresses of a host name within our zones.
func (g *glue) addHost(host string) {
	have := map[string]bool{} // a CNAME would be found once per type
	for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
		sub, ok := g.untraced().follower(host)
		if !ok || sub == nil { // sub is nil for the name that is being answered
			return
		}
		for _, rr := range sub(t).Answer {
			if text := rr.String(); !have[text] {
				have[text] = true
				g.records = append(g.records, rr)
			}
		}
	}
}

// maxTargets limits the SRV targets that are looked up for one reply.
const maxTargets = 16

// ExternalTargets returns the distinct SRV targets of an answer that are outside our zones, up to 16.
func (r *Resolver) ExternalTargets(a *Answer) []string {
	var out []string
	for _, rr := range a.Answer {
		srv, ok := rr.(*dns.SRV)
		if !ok || len(out) == maxTargets {
			break
		}
		same := func(name string) bool { return catalog.EqualFold(name, srv.Target) }
		if !slices.ContainsFunc(out, same) && r.zoneOf(splitName(srv.Target)) == nil {
			out = append(out, srv.Target)
		}
	}
	return out
}
