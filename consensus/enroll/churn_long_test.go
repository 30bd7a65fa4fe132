//go:build long

package enroll

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/consensus/gossip"
)

// Each day, 400 hosts enroll under new names. Half are short-lived, and an operator revokes the others.
func TestLongNamesThatNeverRepeat(t *testing.T) {
	const names, perDay, bound = 100_000, 400, enrolment.MaxEnded + 9*400
	inCluster(t, func(t *testing.T, c *cluster) {
		c.issuer.Lifetime = 1000 * day // the certificates outlast the test
		f := &fleet{cluster: c, members: map[string]gossip.Status{}}
		f.do("new leader")
		for i := range perDay / 10 { // so that the servers do not seem cut off
			c.admit(fmt.Sprint("fixed", i), c.founding.Clients)
			f.do(fmt.Sprint("fixed", i, " runs"))
		}
		first := must(c.enroll("first", c.founding.Clients))
		saved := c.snapshot()
		c.apply(&command.ChangeEnrolment{RevokeHost: "first"})
		for n := 0; n < names; n += perDay {
			short := c.invite(enrolment.Invitation{Role: enrolment.Client, RevokeAfter: enrolment.MinRevokeAfter})
			ordinary := c.invite(enrolment.Invitation{Role: enrolment.Client})
			for i := n; i < n+perDay; i += 2 {
				c.admit(strconv.Itoa(i), short)
				c.admit(strconv.Itoa(i+1), ordinary)
				c.apply(&command.ChangeEnrolment{RevokeHost: strconv.Itoa(i + 1)})
			}
			f.do("8s")
			if rows := len(c.state.Snapshot().Hosts()); rows > bound {
				t.Fatalf("%d rows after %d names", rows, n+perDay)
			}
			time.Sleep(day)
		}
		if c.state.Snapshot().Host(KeyOf(first.store.Own().Leaf)) != nil {
			t.Error("the oldest revoked host still has its row")
		}
		if h, revoked := c.state.Snapshot().HostNamed(fmt.Sprint(names - 20*perDay + 1)); h != nil || !revoked {
			t.Error("a host that was revoked twenty days ago has lost its row")
		}
		for _, when := range []string{"at the end", "after a restore"} {
			if err := c.issuer.CheckClient(c.state.Snapshot(), first.store.Own().Leaf); err == nil || c.state.Snapshot().ACL().HasSecret(first.token) {
				t.Errorf("%s, the forgotten host is back", when)
			}
			c.restore(saved)
		}
	})
}
