package cluster

import (
	"errors"
	"testing"

	"muster/consensus/gossip"
)

func TestShutOut(t *testing.T) {
	var (
		self       = gossip.Member{ID: "self", Server: true, Status: gossip.Alive}
		client     = gossip.Member{Status: gossip.Alive}
		oddClient  = gossip.Member{Status: gossip.Failed, Mismatch: gossip.OtherKey}
		server     = gossip.Member{Server: true, Status: gossip.Alive}
		remembered = gossip.Member{Server: true, Status: gossip.Alive, Remembered: true}
		dead       = gossip.Member{Server: true, Status: gossip.Failed}
		odd        = gossip.Member{Server: true, Status: gossip.Failed, Mismatch: gossip.OtherKey}
		otherKey   = &gossip.MismatchError{Mismatch: gossip.OtherKey}
	)
	for _, row := range []struct {
		name    string
		members []gossip.Member
		joinErr error
		want    gossip.Mismatch
	}{
		{"off during the change", []gossip.Member{self, remembered}, otherKey, gossip.OtherKey},
		{"cut off during the change, with a client", []gossip.Member{self, client, odd, dead}, nil, gossip.OtherKey},
		{"one server has missed the change", []gossip.Member{self, odd, server}, otherKey, ""},
		{"cut off during the change, with a server", []gossip.Member{server, odd, odd}, nil, gossip.OtherKey},
		{"a client has missed the change", []gossip.Member{self, oddClient}, nil, ""},
		{"the servers are down", []gossip.Member{self, dead}, errors.New("connection refused"), ""},
	} {
		if got := shutOut("self", row.members, row.joinErr); got != row.want {
			t.Errorf("%s: %q, want %q", row.name, got, row.want)
		}
	}
}
