package rpc

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

var client = netip.MustParseAddr("192.0.2.7")

// setDNS sets a server's DNS handler.
func (n *node) setDNS(f Answerer) { n.server.cfg.DNS = f }

// echoDNS answers with the server's address and the message.
func echoDNS(n *node) Answerer {
	return func(_ context.Context, m Message) ([]byte, error) {
		return []byte(n.addr + " " + m.Client.String() + " " + string(m.Wire)), nil
	}
}

func TestMessage(t *testing.T) {
	c := newCluster(t, 3)
	for _, n := range c.nodes {
		n.setDNS(echoDNS(n))
	}
	f := c.agent(nil)
	got, err := f.Message(testwait.Context(t), Message{Client: client, Wire: []byte("update"), Update: true})
	if want := c.nodes[0].addr + " 192.0.2.7 update"; err != nil || string(got) != want {
		t.Errorf("an update: %q, %v, want %q", got, err, want)
	}
	c.lead(c.nodes[2].addr)
	got, err = c.nodes[1].relay.Message(testwait.Context(t), Message{Client: client, Wire: []byte("update"), Update: true})
	if want := c.nodes[2].addr + " 192.0.2.7 update"; err != nil || string(got) != want {
		t.Errorf("after an election: %q, %v, want %q", got, err, want)
	}

	own := f.balancer.preferred(c.Peers())
	for _, n := range c.nodes {
		if n.addr == own {
			n.die()
		}
	}
	got, err = f.Message(testwait.Context(t), Message{Client: client, Wire: []byte("query")})
	if err != nil || !strings.HasSuffix(string(got), " query") || strings.HasPrefix(string(got), own) {
		t.Errorf("a query while a server is down: %q, %v", got, err)
	}
}

// An update that may have been applied is not retried.
func TestUpdateWithUnknownOutcome(t *testing.T) {
	c := newCluster(t, 1)
	calls := 0
	c.nodes[0].setDNS(func(context.Context, Message) ([]byte, error) {
		calls++
		if calls == 1 {
			return nil, effectNone.err("an election")
		}
		return nil, effectUnknown.err("deposed")
	})
	_, err := c.agent(nil).Message(testwait.Context(t), Message{Client: client, Wire: []byte("update"), Update: true})
	if !errors.Is(err, command.ErrOutcomeUnknown) || calls != 2 {
		t.Errorf("%d calls, %v", calls, err)
	}
}

func TestMessageBounds(t *testing.T) {
	c := newCluster(t, 1)
	c.nodes[0].setDNS(echoDNS(c.nodes[0]))
	f := c.agent(nil)
	if _, err := f.Message(testwait.Context(t), Message{Client: client, Wire: make([]byte, maxMessage+1)}); catalog.CodeOf(err) != catalog.TooLarge {
		t.Errorf("a long message: %v", err)
	}
	for range maxMessages {
		f.messages <- struct{}{}
	}
	if _, err := f.Message(testwait.Context(t), Message{Client: client, Wire: []byte("m")}); !errors.Is(err, ErrBusy) {
		t.Errorf("one too many: %v", err)
	}
}

func TestMessagePrefersAGoodResponse(t *testing.T) {
	c := newCluster(t, 3)
	for _, n := range c.nodes {
		n.setDNS(echoDNS(n))
	}
	f := c.agent(nil)

	for _, n := range c.nodes {
		fromIt := func(response []byte) bool { return strings.HasPrefix(string(response), n.addr+" ") }
		got, err := f.Message(testwait.Context(t), Message{Client: client, Wire: []byte("query"), Prefer: fromIt})
		if err != nil || !fromIt(got) {
			t.Errorf("got %q, %v, want the response of %s", got, err, n.addr)
		}
	}

	got, err := f.Message(testwait.Context(t), Message{Client: client, Wire: []byte("query"), Prefer: func([]byte) bool { return false }})
	if err != nil || len(got) == 0 {
		t.Errorf("without a good response: %q, %v", got, err)
	}
}
