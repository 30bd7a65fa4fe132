package enroll

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// admit enrolls a client without its handshake.
func (c *cluster) admit(node string, t Ticket) {
	h := enrolment.Host{Key: "key-" + node, Node: node, Role: enrolment.Client, Invitation: enrolment.InvitationID(t.Secret), Enrolled: time.Now().UTC()}
	_, err := c.state.Apply(c.state.Applied()+1, &command.ChangeEnrolment{Admit: enrolment.NewAdmission(h, nil, uuid.NewString)})
	c.check(err)
}

func TestNamesThatNeverRepeat(t *testing.T) { churn(t, 14_000) }

// Each day, 400 hosts enroll under new names. Half are short-lived, and an operator revokes the others.
func churn(t *testing.T, names int) {
	const perDay, bound = 400, enrolment.MaxEnded + 9*400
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

// Nothing but its row refuses the certificate of a server, or one that an older server has issued.
func TestUnmarkedHostsKeepTheirRows(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.state = state.New()
		c.apply(&command.SetLevel{Level: catalog.LevelHosts - 1})
		c.apply(must(command.Decode(c.founding.File)))
		c.admit("old", c.founding.Clients)
		c.apply(&command.SetLevel{Level: catalog.LevelHosts})
		for _, h := range c.state.Snapshot().Hosts() {
			c.apply(&command.ChangeEnrolment{RevokeHost: h.Node})
			c.apply(&command.ChangeEnrolment{ForgetHosts: []string{h.Key}})
		}
		if rows := c.state.Snapshot().Hosts(); len(rows) != 2 {
			t.Errorf("%d rows, want those of old and s1", len(rows))
		}
	})
}

func TestRevocationsDoNotDelayForgetting(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		f := newFleet(c)
		f.do("a dies, 61s, 169h frozen")
		c.apply(&command.ChangeEnrolment{RevokeHost: "b"})
		f.do("1s")
		if _, revoked := c.state.Snapshot().HostNamed("a"); revoked {
			t.Error("a still has its row")
		}
	})
}
