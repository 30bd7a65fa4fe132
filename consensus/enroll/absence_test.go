package enroll

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// fleet has the short-lived hosts a and b, which may be gone for a minute, and the ordinary host fixed.
type fleet struct {
	*cluster
	hosts   map[string]*host
	members map[string]gossip.Status
	watch   *AbsenceWatch
	saved   []byte
	runners Ticket // for the hosts that enroll later
}

func newFleet(c *cluster) *fleet {
	f := &fleet{cluster: c, hosts: map[string]*host{}, members: map[string]gossip.Status{}}
	short := c.invite(enrolment.Invitation{Role: enrolment.Client, RevokeAfter: time.Minute})
	for name, ticket := range map[string]Ticket{"a": short, "b": short, "fixed": c.founding.Clients} {
		f.hosts[name] = must(c.enroll(name, ticket))
		f.do(name + " runs")
	}
	f.do("new leader")
	return f
}

// do takes steps, which are separated by commas. A duration lets that much time pass under a leader.
func (f *fleet) do(steps string) {
	for step := range strings.SplitSeq(steps, ", ") {
		name, verb, _ := strings.Cut(step, " ")
		register := func(is catalog.Condition, seen gossip.Status) {
			f.apply(&command.Register{Node: catalog.Node{Name: name, Address: "10.0.0.2"}, Checks: []*catalog.Check{health.NodeCheck(name, is)}})
			f.members[name] = seen
		}
		switch verb {
		case "enrolls":
			f.admit(name, f.runners)
		case "runs":
			register(health.Alive, gossip.Alive)
		case "dies":
			register(health.Dead, gossip.Failed)
		case "only gossips":
			register(health.Dead, gossip.Alive)
		case "only reaches a server":
			register(health.Alive, gossip.Failed)
		case "leaves":
			f.apply(&command.Deregister{Node: name})
			f.members[name] = gossip.Left
		case "never started":
			f.apply(&command.Deregister{Node: name})
			delete(f.members, name)
		case "is revoked":
			f.apply(&command.ChangeEnrolment{RevokeHost: name})
		case "loses its token":
			h, _ := f.state.Snapshot().HostNamed(name)
			f.apply(&command.ChangeACL{Change: acl.Change{DeleteToken: h.Token}})
		case "gets a successor":
			must(f.enroll(name, f.invite(enrolment.Invitation{Role: enrolment.Client, Node: name, MaxUses: 1, RevokeAfter: time.Minute})))
		case "is saved":
			f.saved = f.snapshot()
		case "is restored":
			f.restore(f.saved)
		case "frozen":
			time.Sleep(must(time.ParseDuration(name)))
		case "leader":
			f.watch = &AbsenceWatch{Raft: f, Snapshot: f.state.Snapshot, Now: among().Now, Logger: slog.New(slog.DiscardHandler), Members: func() (all []gossip.Member, _ <-chan struct{}) {
				for name, status := range f.members {
					all = append(all, gossip.Member{Name: name, Status: status})
				}
				return all, nil
			}}
		default:
			for range must(time.ParseDuration(step)) / lookInterval {
				f.check(f.watch.look(f.t.Context()))
			}
		}
	}
}

func TestWhenAShortLivedHostIsRevoked(t *testing.T) {
	for steps, want := range map[string]string{
		"10m":                                  "",
		"a dies, 60s":                          "",
		"a dies, 61s":                          "a",
		"a leaves, 61s":                        "a",
		"a never started, 61s":                 "a",
		"a dies, b dies, 61s":                  "a b",
		"fixed dies, 10m":                      "",
		"a only gossips, 10m":                  "",
		"a only reaches a server, 10m":         "",
		"a dies, 50s, a runs, 1s, a dies, 50s": "",
		"a dies, 50s, new leader, 50s":         "",
		"a dies, 50s, new leader, 61s":         "a",
		"a dies, 1s, 10m frozen, 50s":          "",
		// The servers may be the ones that are cut off.
		"a dies, b dies, fixed dies, 10m":                  "",
		"a dies, b dies, fixed dies, 10m, fixed runs, 50s": "",
		"a dies, b dies, fixed dies, 10m, b runs, 61s":     "a",
		"a dies, b leaves, fixed never started, 61s":       "a b",
		"a leaves, b dies, fixed dies, 10m":                "a",
		"a dies, b dies, fixed dies, 24h2m":                "a b",
	} {
		t.Run(steps, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				newFleet(c).do(steps)
				var revoked []string
				for _, h := range c.state.Snapshot().Hosts() {
					if h.Revoked {
						revoked = append(revoked, h.Node)
					}
				}
				if !slices.Equal(revoked, strings.Fields(want)) {
					t.Errorf("revoked %q, want %q", revoked, want)
				}
			})
		})
	}
}

func TestTheNameOfAShortLivedHostBecomesFree(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		f := newFleet(c)
		f.do("a dies, 60s")
		_, err := c.enroll("a", c.founding.Clients)
		c.refused(err, "has a node called a")
		f.do("1s")
		next := must(c.enroll("a", c.founding.Clients))
		f.do("10m")
		if old := f.hosts["a"]; c.admits(old) || c.state.Snapshot().ACL().HasSecret(old.token) || !c.admits(next) {
			t.Errorf("admitted: the old host %t, its successor %t", c.admits(old), c.admits(next))
		}
	})
}

// The certificates outlast the rows, and an old snapshot has the hosts with their tokens.
func TestForgottenHostsStayOut(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		f, saved := newFleet(c), c.snapshot()
		c.apply(&command.ChangeEnrolment{RevokeHost: "b"})
		c.apply(&command.ChangeEnrolment{RevokeHost: "fixed"})
		f.do("a dies, 61s, 167h frozen, 1s")
		if n := len(c.state.Snapshot().Hosts()); n != 4 {
			t.Errorf("%d rows within a week, want all 4", n)
		}
		f.do("2h frozen, 1s")
		c.restore(saved)
		if rows := c.state.Snapshot().Hosts(); len(rows) != 2 || rows[0].Node != "fixed" {
			t.Errorf("%d rows after a week, want those of fixed and s1", len(rows))
		}
		for name, h := range f.hosts {
			if c.admits(h) || c.state.Snapshot().ACL().HasSecret(h.token) || c.renew(h) == nil {
				t.Errorf("%s is back", name)
			}
		}
	})
}

// An old log must replay with its old results.
func TestNothingNewBelowLevelHosts(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.state = state.New()
		c.apply(&command.SetLevel{Level: catalog.LevelHosts - 1})
		c.apply(must(command.Decode(c.founding.File)))
		for _, change := range []*command.ChangeEnrolment{
			{Invite: &enrolment.Invitation{RevokeAfter: time.Minute}}, {EndHosts: &command.EndHosts{}}, {ForgetHosts: []string{"key"}},
			{Invite: &enrolment.Invitation{Datacenter: "dc2"}}, {SetLink: &enrolment.Link{}}, {AdmitDatacenter: &enrolment.Link{}},
		} {
			_, err := c.Apply(t.Context(), change)
			c.refused(err, "newer version of muster on every server")
		}
		c.apply(&command.ChangeEnrolment{RevokeHost: "s1"})
		for _, field := range []string{`"Services"`, `"Forgotten"`, `"RevokeAfter"`, `"Ended"`, `"Datacenter"`, `"Links"`} {
			if bytes.Contains(c.snapshot(), []byte(field)) {
				t.Errorf("the state has the field %s", field)
			}
		}
	})
}

func TestWrongClocksLetNoRevokedHostReturn(t *testing.T) {
	const month = 30 * day
	for _, row := range []struct {
		name              string
		atRevocation, now time.Duration // how far all clocks are ahead
		newLeader         bool          // between the two
	}{
		{name: "all clocks jump ahead", now: month},
		{name: "all servers boot ahead", now: month, newLeader: true},
		{name: "it was revoked in the past", atRevocation: -month},
		{name: "it was revoked in the past, and the servers boot", atRevocation: -month, newLeader: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				f := newFleet(c)
				f.watch.Now = aheadBy(row.atRevocation)
				f.do("a is revoked, 2s")

				if row.newLeader {
					f.do("new leader")
					f.watch.Now = aheadBy(row.now)
					c.run(f.watch.Run)
					time.Sleep(30 * time.Minute)
				} else {
					f.watch.Now = aheadBy(row.now)
					f.do("1s, 2h frozen, 1s")
				}

				if c.admits(f.hosts["a"]) {
					t.Error("the revoked host is back")
				}
			})
		})
	}
}

// aheadBy returns the common time of servers whose clocks are all ahead.
func aheadBy(offset time.Duration) func() (time.Time, bool) {
	return func() (time.Time, bool) { return time.Now().Add(offset), true }
}
