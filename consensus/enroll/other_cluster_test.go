package enroll

import (
	"testing"

	"muster/catalog/acl"
	"muster/consensus/certs"
)

func TestInvitedElsewhere(t *testing.T) {
	inCluster(t, func(t *testing.T, own *cluster) {
		other := own.sibling("dc1", "10.0.0.9:8300")
		key, keyPEM := newKey()
		other.start(must(other.issuer.Found("s1", key, other.addr)), key, keyPEM)

		me := Host{CAs: must(certs.Parse([]byte(own.founding.Certificates.CA))), Dial: own.dial}
		ownCA := own.founding.Clients.CA
		otherCA := other.founding.Clients.CA

		for _, c := range []struct {
			name, ca string
			servers  []string
			want     bool
		}{
			{"another cluster", otherCA, []string{other.addr}, true},
			{"another cluster that lists a server of this one", otherCA, []string{own.addr, other.addr}, true},
			{"this cluster lists a server of another", ownCA, []string{other.addr, own.addr}, false},
			{"this cluster has a newer CA", "newer", []string{other.addr, own.addr}, false},
			{"no server answers", otherCA, []string{"10.0.0.9:1"}, false},
		} {
			if got := me.InvitedElsewhere(t.Context(), Ticket{CA: c.ca, Servers: c.servers}); got != c.want {
				t.Errorf("%s: %t, want %t", c.name, got, c.want)
			}
		}

		if (Host{Dial: own.dial}).InvitedElsewhere(t.Context(), other.founding.Clients) {
			t.Error("a new host counts as a member of a cluster")
		}
	})
}

func TestAGrantSaysWhetherAHeldTokenIsKnown(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		key, _ := newKey()
		for secret, want := range map[string]bool{c.founding.ManagementToken: true, "of another cluster": false} {
			me := Host{Node: "n", Key: key, Dial: c.dial, HeldToken: acl.HashSecret(secret)}
			if got := must(me.Enroll(t.Context(), c.founding.Clients)).KnowsHeldToken; got == nil || *got != want {
				t.Errorf("the grant does not say %t for %q", want, secret)
			}
		}
	})
}
