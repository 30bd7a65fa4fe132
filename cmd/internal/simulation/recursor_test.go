package simulation

import (
	"fmt"
	"net"
	"net/netip"
	"strings"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
)

// startRecursor starts a resolver that answers N.example with the address 192.0.2.N.
func (c *cluster) startRecursor() {
	c.recursor = c.net.AddHost(recursorAddr.Addr())
	c.serveDNS(recursorAddr, func(query, r *mdns.Msg) {
		q := query.Question[0]
		r.RecursionAvailable = true
		if rr, err := mdns.NewRR(q.Name + " 20 A 192.0.2." + strings.Split(q.Name, ".")[0]); err == nil && q.Qtype == mdns.TypeA {
			r.Answer = []mdns.RR{rr}
		}
	})
}

// serveDNS answers over UDP on the recursor's host. answer completes the reply r.
func (c *cluster) serveDNS(at netip.AddrPort, answer func(query, r *mdns.Msg)) {
	conn, err := c.recursor.Start().ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	must(err)
	go func() {
		for buffer := make([]byte, 512); ; {
			n, from, err := conn.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			var query mdns.Msg
			if query.Unpack(buffer[:n]) != nil {
				continue
			}
			r := new(mdns.Msg).SetReply(&query)
			answer(&query, r)
			if wire, err := r.Pack(); err == nil {
				_, _ = conn.WriteToUDPAddrPort(wire, from) // fails only at the end of the run
			}
		}
	}()
}

func (c *cluster) checkRecursion(h *host) {
	if !c.Recursors {
		return
	}
	n := fmt.Sprint(c.rng.IntN(4))
	name, want := n+".example.", []string{"192.0.2." + n}
	r := c.ask(h, name, "A", way{transport: "udp", cookie: c.rng.IntN(2) == 0})
	c.checkReply(h.Label+", "+name, r, model.Expectation{Must: want, May: want}.Check(recordsOf(r.Answer, nil, name, "A")), !c.world.Calm())
}
