package simulation

import (
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/hostaddr"
	"muster/cmd/internal/hostaddr/hosttest"
	"muster/cmd/internal/simulation/plan"
)

// The steps here follow "The host's address" in reference/addresses.md.

// links are the addresses that a host's agent sees. The network in memory knows only the host's own.
type links struct{ atomic.Pointer[hostaddr.Fixed] }

func (l *links) Addrs() (hostaddr.Addrs, error)  { return l.Load().Addrs() }
func (l *links) Source(to netip.Addr) netip.Addr { return l.Load().Source(to) }
func (l *links) Lookup(string) []netip.Addr      { return nil }

// secondAddresses are what people install on a host. The VPN takes over the routes to all other hosts.
var secondAddresses = map[string]string{
	"docker":   "docker0=172.17.0.1/16,bridge",
	"floating": "eth0=10.0.7.100/32,floating",
	"vpn":      "wg0=10.0.7.200/16",
}

// setLinks gives a host its second address, and its own unless the lease is late.
func (h *host) setLinks(leased bool) {
	text := secondAddresses[h.second]
	if leased {
		text += " eth0=" + h.Address + "/16,leased,gateway"
	}
	h.links.Store(new(hosttest.Parse(text)))
}

// bindAddr is empty for most hosts, which then choose their address.
func (h *host) bindAddr() string {
	if h.Label == "s2" || h.Label == "c2" {
		return h.Address
	}
	return ""
}

// secondAddress gives a running host another address. The agent reloads and restarts, and no answer may change.
func (c *cluster) secondAddress(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || h.disk.fault() != "" {
		return false
	}

	h.second = s.Value
	h.setLinks(true)
	time.Sleep(1500 * time.Millisecond) // the agent looks each second
	if _, err := h.agent.Reload(); err != nil {
		broken("a host keeps its address", "%s refuses a reload beside %s: %v", h.Label, s.Value, err)
	}
	c.bounce(plan.Step{At: h.Label, Value: "stop"})

	// A host that loses its data would rightly choose the VPN, which does not exist in this network.
	if h.second == "vpn" {
		h.second = ""
		h.setLinks(true)
	}
	return true
}

// lateLease restarts an agent whose host gets its address only after some time. To the model it is stopped meanwhile, so
// anything that it tells the cluster is a wrong answer.
func (c *cluster) lateLease(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || !c.world.Settled(h.Label) || !c.world.AllCurrent() {
		return false
	}
	c.stopAgent(h, "stop")

	h.setLinks(false)
	c.startProcess(h)
	waiting := h.agent
	h.agent = nil // so that nobody asks it for current answers

	time.Sleep(time.Duration(s.Time))
	reply := c.ask(h, h.Node+".node.consul.", "A", way{transport: "udp"})
	if len(reply.Answer) != 1 || mdns.Field(reply.Answer[0], 1) != h.Address {
		broken("an agent without an address answers from its saved copy", "%s: %v", h.Label, reply)
	}

	if self := h.call("GET", "/v1/agent/self", ""); self.status != http.StatusOK {
		broken("doctor works at an agent without an address", "%s: %v", h.Label, self)
	}

	h.setLinks(true)
	select {
	case move := <-waiting.Moves():
		if got := move.Config.AdvertiseAddr; got != h.addr {
			broken("a host keeps its address", "%s moves to %s", h.Label, got)
		}
	case <-time.After(2 * time.Second):
		broken("an agent joins when its address comes", "%s still waits", h.Label)
	}

	h.agent = waiting
	c.terminate(h, "stop")
	c.startAgent(h)
	return true
}
