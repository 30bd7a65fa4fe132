package enroll

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
)

func TestCopies(t *testing.T) {
	enrolled := Machine{ID: "a", Hostname: "web1"}
	for _, row := range []struct {
		name     string
		was, now Machine
		evidence string
	}{
		{"the same machine", enrolled, enrolled, ""},
		{"a new container", enrolled, Machine{ID: "a", Hostname: "3f2a"}, ""},
		{"a new ID at each boot", enrolled, Machine{ID: "b", Hostname: "web1"}, ""},
		{"one change after the other", enrolled.Accept(Machine{ID: "a", Hostname: "web2"}, netip.MustParseAddr("10.0.0.2")), Machine{ID: "b", Hostname: "web2"}, ""},
		{"no ID", enrolled, Machine{Hostname: "web2"}, ""},
		{"an earlier release", Machine{}, enrolled, ""},
		{"an image", enrolled, Machine{ID: "b", Hostname: "web2"}, `the host name was "web1", and /etc/machine-id has changed`},
		{"a twin", Machine{ID: "a", Hostname: "web1", Twin: "10.0.0.1"}, enrolled, "an agent with the same key ran at 10.0.0.1 at the same time"},
	} {
		if got := ParseMachine(row.was.File()).CopiedTo(row.now); got != row.evidence {
			t.Errorf("%s: %q, want %q", row.name, got, row.evidence)
		}
	}
}

func TestNamesBelongToKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		web1 := must(c.enroll("web1", c.founding.Clients)).store.Own().Leaf
		key, _ := newKey()
		own := must(selfSigned(key)).Leaf
		for name, want := range map[string][2]bool{"web1": {true, false}, "WEB1": {true, false}, "s1": {false, false}, "shop": {false, true}} {
			if got := [2]bool{MayUseName(c.state.Snapshot(), name, web1), MayUseName(c.state.Snapshot(), name, own)}; got != want {
				t.Errorf("%s for web1 and for an operator's certificate: %v, want %v", name, got, want)
			}
		}
	})
}

func TestASuccessorRemovesTheNodeOfAnotherMachine(t *testing.T) {
	for address, stays := range map[string]bool{"10.0.0.2": true, "10.0.0.9": false} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			must(c.enroll("web1", c.founding.Clients))
			c.apply(&command.Register{Node: catalog.Node{Name: "web1", Address: address}})
			must(c.enroll("web1", c.invite(enrolment.Invitation{Role: enrolment.Client, Node: "web1", MaxUses: 1})))
			if got := c.state.Snapshot().Node("web1") != nil; got != stays {
				t.Errorf("the node at %s stays: %t", address, got)
			}
		})
	}
}

func TestARevokedHostIsTold(t *testing.T) {
	for name, row := range map[string]struct {
		enrolledAgain, leaves bool
		want                  string
	}{"revoked": {false, true, "the host web1 is revoked"}, "before its restart": {true, false, "restart the agent"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			h := must(c.enroll("web1", c.founding.Clients))
			next := must(c.enroll("web1", c.invite(enrolment.Invitation{Role: enrolment.Client, Node: "web1", MaxUses: 1})))
			if row.enrolledAgain {
				c.check(errors.Join(os.Rename(next.cfg.KeyFile, h.cfg.KeyFile), os.Rename(next.cfg.CertFile, h.cfg.CertFile)))
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var refusal Refusal
			RefusalWatch{Renewer: c.renewer(h), KeyFile: h.cfg.KeyFile, Node: unserved{}, Refusal: &refusal}.Run(ctx)
			if c.refused(refusal.Err(), row.want); refusal.Revoked() != row.leaves {
				t.Errorf("%s: it leaves: %t", name, refusal.Revoked())
			}
		})
	}
}

func TestAClientWithoutFeedAsksOnlyWithReason(t *testing.T) {
	for name, row := range map[string]struct {
		tried    []string // by its feed
		rejected bool
		asks     bool
	}{
		"its server is silent":             {tried: []string{serverAddr}},
		"its server rejects it":            {tried: []string{serverAddr}, rejected: true, asks: true},
		"its feed does not try the server": {tried: []string{"10.0.0.9:8300"}, asks: true},
		"its feed knows no server":         {asks: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			h := must(c.enroll("web1", c.founding.Clients))
			must(c.enroll("web1", c.invite(enrolment.Invitation{Role: enrolment.Client, Node: "web1", MaxUses: 1})))

			renewer := c.renewer(h)
			renewer.cfg.Node = fakeNode{cluster: c, own: state.New(), servers: row.tried}
			watch := RefusalWatch{
				Renewer: renewer, KeyFile: h.cfg.KeyFile, Node: unserved{}, Refusal: new(Refusal),
				FeedRejected: func() bool { return row.rejected },
			}

			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			watch.Run(ctx)

			if got := watch.Refusal.Revoked(); got != row.asks {
				t.Errorf("%s: it has learned of its revocation: %t, want %t", name, got, row.asks)
			}
		})
	}
}

// unserved is an agent that knows the server and gets no catalog from it.
type unserved struct{}

func (unserved) IsServed() bool      { return false }
func (unserved) Strangers() []string { return []string{serverAddr} }

func TestEnrolmentInPlace(t *testing.T) {
	const id, otherID = "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"
	for _, row := range []struct {
		step    Step
		host    Host
		refusal string
	}{
		{Accepts, Host{Node: "web1", ID: id, HasData: true}, ""},
		{Sends, Host{Node: "web1", ID: id}, ""},
		{Accepts, Host{Node: "new", ID: otherID}, ""},
		{Accepts, Host{Node: "web1"}, "has a node called web1"},
		{Accepts, Host{Node: "web1", ID: otherID, HasData: true}, "may be of another cluster"},
		{Accepts, Host{Node: "new", ID: otherID, HasData: true}, "may be of another cluster"},
		{Secured, Host{Node: "web1", ID: id, HasData: true}, "has a node called web1"},
		{Open, Host{Node: "web1", ID: id, HasData: true}, "the leader has not enrolled"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.step.Store(int64(row.step))
			c.apply(&command.Register{Node: catalog.Node{ID: id, Name: "web1", Address: "10.0.0.2"}})
			row.host.Key, _ = newKey()
			row.host.Dial = c.dial
			g, err := row.host.Enroll(t.Context(), c.founding.Clients)
			if row.refusal != "" {
				c.refused(err, row.refusal)
			} else if err != nil || g.Cluster.Step != row.step || c.state.Snapshot().Node("web1") == nil {
				t.Errorf("%s at step %d: step %d, %v", row.host.Node, row.step, g.Cluster.Step, err)
			}
		})
	}
}
