package plan

import (
	"fmt"
	"math/rand/v2"
)

// Permissions say how the acl block of a client differs from that of the servers.
type Permissions struct {
	Allow  bool `json:",omitempty"` // its default policy is allow
	Report bool `json:",omitempty"` // it has report_only
	// DNS is its token for DNS: none, [WideToken] or [NarrowToken].
	DNS string `json:",omitempty"`
}

// The tokens for DNS.
const (
	WideToken   = "wide"   // may read all that DNS needs
	NarrowToken = "narrow" // the same, except for one service
)

// permissions draws the acl blocks of the clients. It has its own random numbers, so the steps do not depend on it.
func (d *drawer) permissions() {
	if !d.ACL {
		return
	}
	own := &drawer{Rand: rand.New(rand.NewPCG(d.Seed, 2))}
	d.Permissions = map[string]Permissions{}
	for n := range d.Clients {
		d.Permissions[fmt.Sprint("c", n+1)] = Permissions{Allow: own.chance(3), Report: own.chance(4), DNS: one(own, "", "", WideToken, NarrowToken)}
	}
}
