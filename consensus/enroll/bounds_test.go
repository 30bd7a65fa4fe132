package enroll

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
)

// One server stays while hundreds come and go. It is revoked last, although it enrolled first.
func TestLinksLearnTheLatestRevocation(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		ticket := c.invite(enrolment.Invitation{Role: enrolment.Server})
		admit := func(node string) (key string) {
			time.Sleep(time.Second)
			h := enrolment.Host{
				Key: hexSum([]byte(node)), Node: node, Role: enrolment.Server,
				Invitation: enrolment.InvitationID(ticket.Secret), Enrolled: time.Now(),
			}
			c.apply(&command.ChangeEnrolment{Admit: enrolment.NewAdmission(h, nil, enrolment.RandomID)})
			return h.Key
		}

		var link enrolment.Link
		linker := &Linker{WAN: siteWAN{world: &world{}}}
		poll := func() { link = linker.updated("dc1", &link, c.server(c, nil).ownLink(c.state.Snapshot())) }

		veteran := admit("veteran")
		for n := range 4*maxRevokedServers + 1 {
			node := fmt.Sprint("server", n)
			admit(node)
			c.apply(&command.ChangeEnrolment{RevokeHost: node})
			if n%maxRevokedServers == 0 {
				poll()
			}
		}

		c.apply(&command.ChangeEnrolment{RevokeHost: "veteran"})
		c.restore(c.snapshot())
		poll()

		if !slices.Contains(link.RevokedServers, veteran) {
			t.Error("a linked datacenter still trusts the server that was revoked last")
		}
		if n := len(link.RevokedServers); n != 4*maxRevokedServers {
			t.Errorf("the link has %d revoked servers, want %d", n, 4*maxRevokedServers)
		}
	})
}

func TestAHostMayMissEightCAs(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		replaceCA := func() {
			c.apply(&command.ChangeEnrolment{SetTrust: c.state.Snapshot().Trust().Replace(must(NewAuthority()))})
			for c.state.Snapshot().Trust().Replacing() {
				c.apply(&command.ChangeEnrolment{SetTrust: c.state.Snapshot().Trust().Advance()})
			}
			c.check(c.renew(c.first))
		}
		inTime := must(c.enroll("in-time", c.founding.Clients))
		late := must(c.enroll("late", c.founding.Clients))

		for range 8 {
			replaceCA()
		}
		c.check(c.renew(inTime))

		replaceCA()
		c.refused(c.renew(late), "its CA is not the expected one")

		again := c.invite(enrolment.Invitation{Role: enrolment.Client, Node: "late", MaxUses: 1})
		if !c.admits(must(c.enroll("late", again))) {
			t.Error("the host is refused after it has enrolled again")
		}
	})
}

func TestFailuresOfManyAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f failures
		for n := range 2 * maxSources {
			f.add(strconv.Itoa(n))
		}
		if f.exhausted("new") {
			t.Error("a full table refuses an address that has never failed")
		}

		for range maxFailures {
			f.add("new")
		}
		if !f.exhausted("new") {
			t.Error("a full table does not limit a new address")
		}
		if len(f.by) > maxSources {
			t.Errorf("%d addresses are kept, want at most %d", len(f.by), maxSources)
		}
	})
}

func TestRevokedLinksTakeNoRoom(t *testing.T) {
	trust := &enrolment.Trust{}
	for n := range catalog.MaxDatacenters {
		trust = must(trust.WithLink(enrolment.Link{Datacenter: fmt.Sprint("dc", n), Version: 1}))
	}

	next := enrolment.Link{Datacenter: "next", Version: 1}
	if _, err := trust.WithLink(next); err == nil {
		t.Error("a link beyond the limit is accepted")
	}

	trust = must(trust.WithLink(enrolment.Link{Datacenter: "dc0", Version: 2, Revoked: true}))
	if _, err := trust.WithLink(next); err != nil {
		t.Errorf("a revocation makes no room: %v", err)
	}
}
