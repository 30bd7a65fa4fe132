package enroll

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/certs"
)

// returning returns the host a with a new key, and the status of its former one.
func (f *fleet) returning() (Host, Status) {
	a := f.hosts["a"]
	h := Host{Node: "a", Former: KeyOf(a.store.Own().Leaf), CAs: must(certs.Parse(must(os.ReadFile(a.cfg.CAFile)))), Dial: f.dial}
	h.Key, _ = newKey()
	ticket := f.founding.Clients
	ticket.Servers = []string{"10.0.0.0:8300", serverAddr} // the first is gone
	return h, h.Status(f.t.Context(), ticket, a.store.Own())
}

func TestWhichHostReturns(t *testing.T) {
	const barred, taken = "cannot return by itself", "has a node called a"
	for steps, want := range map[string]struct {
		status  Status
		refusal string
	}{
		"a dies, 60s":                          {Admitted, barred},
		"a dies, 61s":                          {Lapsed, ""},
		"a leaves, 61s, 167h frozen, 1s":       {Lapsed, ""},
		"a dies, 61s, 169h frozen, 1s":         {Unconfirmed, barred},
		"a is revoked, a leaves, 61s":          {Barred, barred},
		"a dies, 61s, a is revoked, 1s":        {Barred, barred},
		"a loses its token, a dies, 61s":       {Barred, barred},
		"a gets a successor, a dies, 61s":      {Barred, barred},
		"a dies, 61s, a gets a successor":      {Lapsed, taken},
		"a dies, 61s, a gets a successor, 61s": {Lapsed, ""},

		"a dies, 61s, a gets a successor, a is revoked":            {Barred, barred},
		"all is saved, a dies, 61s, all is restored, a leaves":     {Lapsed, ""},
		"a dies, 61s, all is saved, a is revoked, all is restored": {Barred, barred},
	} {
		for _, node := range []string{"", "a"} {
			t.Run(steps+"/"+node, func(t *testing.T) {
				inCluster(t, func(t *testing.T, c *cluster) {
					f := newFleet(c)
					f.do(steps)
					h, status := f.returning()
					if status != want.status {
						t.Errorf("status %d, want %d", status, want.status)
					}
					ticket := c.invite(enrolment.Invitation{Role: enrolment.Client, Node: node, MaxUses: 1})
					for range 2 { // as after a lost reply
						if _, err := h.Enroll(t.Context(), ticket); want.refusal != "" {
							c.refused(err, want.refusal)
						} else {
							c.check(err)
						}
					}
					if got := c.admits(f.hosts["a"]); got != (status == Admitted) {
						t.Errorf("the former key is admitted: %t", got)
					}
				})
			})
		}
	}
}

func TestAReturnWidensNothing(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		f := newFleet(c)
		row, _ := c.state.Snapshot().HostNamed("a")
		narrow := &acl.Policy{ID: row.Policy, Name: "narrow", Rules: `service "web" { policy = "write" }`}
		c.apply(&command.ChangeACL{Change: acl.Change{SetPolicy: narrow, Update: true}})
		f.do("a dies, 61s")
		h, _ := f.returning()
		revoked := c.invite(enrolment.Invitation{Role: enrolment.Client})
		c.apply(&command.ChangeEnrolment{RevokeInvitation: revoked.ID()})
		for refusal, ticket := range map[string]Ticket{
			"is revoked":       revoked,
			"cannot return":    c.founding.Servers,
			"names no service": c.invite(enrolment.Invitation{Role: enrolment.Client, Services: []string{"db"}}),
		} {
			_, err := h.Enroll(t.Context(), ticket)
			c.refused(err, refusal)
		}
		must(h.Enroll(t.Context(), c.founding.Clients))
		if got, _ := ServicesOf(c.state.Snapshot(), "a"); !slices.Equal(got, []string{"web"}) {
			t.Errorf("it may register %q, want only web", got)
		}
	})
}

// An older server must reach the same state from the same log.
func TestNoHostLapsesBelowItsLevel(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		older := state.New()
		must(older.Apply(1, &command.SetLevel{Level: catalog.LevelReturns - 1}))
		must(older.Apply(2, must(command.Decode(c.founding.File))))
		var rows bytes.Buffer
		c.check(older.Snapshot().Persist(&rows))
		c.check(c.state.Restore(&rows))
		f := newFleet(c)
		f.do("a dies, 61s")
		if _, status := f.returning(); status != Barred || bytes.Contains(c.snapshot(), []byte("Lapsed")) {
			t.Errorf("status %d, or the state has the field", status)
		}
	})
}
