package simulation

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/zone"
)

// The zones that servers transfer. The reverse one has the addresses that plans draw.
const (
	forwardZone    = "consul."
	reverseZone    = "1.10.in-addr.arpa."
	reverseNetwork = "10.1.0.0/16"
)

const validZone = "the zone is always valid"

// secondaryAddr is where the leader of dc1 announces changes.
var secondaryAddr = netip.AddrPortFrom(recursorAddr.Addr(), 5353)

type zoneName struct{ datacenter, origin string }

// transferZone sends a query for a transfer, and returns what the reply makes of a copy. It returns false if the server
// refuses, and the model allows that.
func (c *cluster) transferZone(h *host, old zone.Copy, query *mdns.Msg) (zone.Copy, bool) {
	conn, err := h.dial(context.Background(), "tcp", "127.0.0.1:8600")
	must(err)
	defer conn.Close()
	must(conn.SetDeadline(time.Now().Add(2 * time.Second)))
	records, err := zone.Transfer(&mdns.Conn{Conn: conn}, query)
	if err != nil && len(records) == 0 && !(c.world.Calm() && c.world.Current(h.Label)) {
		return old, false
	}
	next := old
	if err == nil {
		next, err = old.After(records)
	}
	if err != nil {
		broken("a secondary can apply each transfer", "%s, %s from the serial %d: %v", h.Label, old.Origin, old.Serial, err)
	}
	c.keepVersion(h, next)
	return next, true
}

// keepVersion remembers a copy. It must equal every other of its serial, whichever server and transfer gave that.
func (c *cluster) keepVersion(h *host, got zone.Copy) {
	name := zoneName{h.Datacenter, got.Origin}
	at := slices.IndexFunc(c.zones[name], func(z zone.Copy) bool { return z.Serial == got.Serial })
	if at < 0 {
		if err := got.Validate(); err != nil {
			broken(validZone, "%s, %s with the serial %d: %v", h.Label, got.Origin, got.Serial, err)
		}
		c.zones[name] = append(c.zones[name], got)
		return
	}
	first := c.zones[name][at]
	if more, fewer := got.Without(first), first.Without(got); more != nil || fewer != nil {
		broken("a serial names one zone", "%s, serial %d: this copy adds %q, and lacks %q", h.Label, got.Serial, more, fewer)
	}
	c.tally.count(checkGroup, equalZones)
}

// followZone copies a zone whole, and then as the changes since the last version or any other.
func (c *cluster) followZone(h *host, origin string) zone.Copy {
	known := c.zones[zoneName{h.Datacenter, origin}]
	whole, served := c.transferZone(h, zone.Copy{Origin: origin}, new(mdns.Msg).SetAxfr(origin))
	if !served || len(known) == 0 {
		return whole
	}
	old := known[len(known)-1]
	if old.Serial == whole.Serial {
		old = pick(c, known...)
	}
	c.transferZone(h, old, new(mdns.Msg).SetIxfr(origin, old.Serial, ".", "."))
	return whole
}

// followZones follows the zones at some server, in any weather.
func (c *cluster) followZones() {
	servers := slices.DeleteFunc(c.observers(), func(h *host) bool { return !h.Server })
	if c.Transfers && len(servers) > 0 {
		h := pick(c, servers...)
		c.followZone(h, forwardZone)
		c.followZone(h, reverseZone)
	}
}

// checkTransfer compares a server's zone with the model. The weather must be calm.
func (c *cluster) checkTransfer(h *host) {
	records := c.followZone(h, forwardZone).Records()
	for range 20 {
		q := c.someQuestion(h)
		q.Datacenter, q.Spelling = h.Datacenter, pick(c, 0, 2)
		switch q.Kind {
		case model.RFC2782Name, model.BrowseName:
			q.Type = "SRV"
		case model.ServiceName, model.TagName, model.PortName, model.NodeName, model.ServersName, model.OwnName:
		default: // not in a copy
			continue
		}
		if err := c.world.ExpectInZone(h.Label, q).Check(recordsOf(records, records, q.Name(), q.Type)); err != nil {
			broken("a transferred zone agrees with the model", "%s, %s %s: %v", h.Label, q.Name(), q.Type, err)
		}
	}
}

// checkNameServers requires NS records with addresses, of every agent that has a catalog and in any weather.
func (c *cluster) checkNameServers(h *host) {
	r := c.ask(h, forwardZone, "NS", way{transport: "udp"})
	if r.Rcode == mdns.RcodeServerFailure && c.world.MayFail(h.Label, h.Datacenter) {
		return
	}
	targets, _ := recordsOf(r.Answer, nil, forwardZone, "NS")
	lacksAddress := func(target string) bool {
		addresses, _ := recordsOf(r.Extra, nil, target, "A")
		return len(addresses) == 0
	}
	if len(targets) == 0 || slices.ContainsFunc(targets, lacksAddress) {
		broken(validZone, "%s answers %v", h.Label, r)
	}
}

// startSecondary starts a server that takes the serial of each announcement. Unless it signs, it ignores older ones.
func (c *cluster) startSecondary() {
	c.serveDNS(secondaryAddr, func(query, r *mdns.Msg) {
		switch {
		case query.Question[0].Name != forwardZone:
			r.Rcode = mdns.RcodeNotAuth
		case query.Opcode == mdns.OpcodeNotify:
			if serial := query.Answer[0].(*mdns.SOA).Serial; c.Signing || zone.Before(c.announced.Load(), serial) {
				c.announced.Store(serial)
			}
		default:
			header := mdns.RR_Header{Name: forwardZone, Rrtype: mdns.TypeSOA, Class: mdns.ClassINET}
			r.Authoritative = true
			r.Answer = []mdns.RR{&mdns.SOA{Hdr: header, Ns: ".", Mbox: ".", Serial: c.announced.Load()}}
		}
	})
}

// awaitSecondary waits until the secondary has a server's serial. After a failure, the leader may pause for 30 s.
func (c *cluster) awaitSecondary(server *host) {
	c.await("a secondary learns of the last change", time.Minute, func() error {
		if want, got := c.followZone(server, forwardZone).Serial, c.announced.Load(); got != want {
			return fmt.Errorf("it has the serial %d, and %s has %d", got, server.Label, want)
		}
		return nil
	})
}
