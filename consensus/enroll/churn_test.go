package enroll

import (
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
)

// admit enrolls a client without its handshake.
func (c *cluster) admit(node string, t Ticket) {
	h := enrolment.Host{Key: "key-" + node, Node: node, Role: enrolment.Client, Invitation: enrolment.InvitationID(t.Secret), Enrolled: time.Now().UTC()}
	_, err := c.state.Apply(c.state.Applied()+1, &command.ChangeEnrolment{Admit: enrolment.NewAdmission(h, nil, enrolment.RandomID)})
	c.check(err)
}

// The snapshot has the host with its token, and its certificate is still valid.
func TestForgottenClientStaysOutAfterARestore(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		h, saved := must(c.enroll("a", c.founding.Clients)), c.snapshot()
		c.apply(&command.ChangeEnrolment{RevokeHost: "a"})
		time.Sleep(enrolment.KeepEnded)
		c.apply(&command.ChangeEnrolment{ForgetHosts: []string{KeyOf(h.store.Own().Leaf)}})
		next := *c.state.Snapshot().Trust()
		next.Generation, next.Forgotten = next.Generation+1, time.Time{} // as from a leader that read it earlier
		c.apply(&command.ChangeEnrolment{SetTrust: &next})
		c.restore(saved)
		if snap := c.state.Snapshot(); len(snap.Hosts()) != 1 || snap.ACL().HasSecret(h.token) || c.admits(h) || c.renew(h) == nil {
			t.Error("the host is back")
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
