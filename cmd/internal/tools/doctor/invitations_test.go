package doctor

import (
	"testing"
	"time"

	"muster/catalog/api"
)

func TestInvitationsThatEndSoon(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	day := func(n int) time.Time { return now.AddDate(0, 0, n) }

	for _, row := range []struct {
		name, state      string
		created, expires time.Time
		warnings         int
	}{
		{"the middle of a month", "open", day(-15), day(15), 0},
		{"the last week of a month", "open", day(-23), day(7), 1},
		{"the last two months of a year", "open", day(-305), day(60), 0},
		{"the last month of a year", "open", day(-335), day(30), 1},
		{"a short-lived one", "open", day(-5), day(1), 0},
		{"a revoked one", "revoked", day(-29), day(1), 0},
		{"an older server does not say its age", "open", time.Time{}, day(1), 0},
	} {
		found := evaluateInvitations([]api.Invitation{{State: row.state, Created: row.created, Expires: row.expires}}, now)
		if len(found) != row.warnings {
			t.Errorf("%s: %v, want %d warnings", row.name, found, row.warnings)
		}
	}
}

func TestInvitationsThatAreOlderThanTheServers(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2030, 1, n, 0, 0, 0, 0, time.UTC) }
	member := func(name, role string, status api.MemberStatus) api.AgentMember {
		return api.AgentMember{Name: name, Tags: map[string]string{"role": role}, Status: int(status)}
	}
	server := func(name string) api.AgentMember { return member(name, "consul", api.MemberAlive) }

	hosts := []api.EnrolledHost{
		{Node: "old", Enrolled: day(1)},
		{Node: "client", Enrolled: day(1)},
		{Node: "founder", Enrolled: day(10)},
		{Node: "new", Enrolled: day(20)},
		{Node: "rebuilt", Enrolled: day(1), Revoked: true},
		{Node: "rebuilt", Enrolled: day(20)},
	}
	forAYear := api.Invitation{State: "open", Created: day(10), Expires: day(375)}
	revoked := api.Invitation{State: "revoked", Created: day(10), Expires: day(375)}
	forADay := api.Invitation{State: "open", Created: day(10), Expires: day(11)}

	for _, row := range []struct {
		name       string
		invitation api.Invitation
		beside     api.AgentMember // the server "new"
		warnings   int
	}{
		{"an old server is still there", forAYear, server("old"), 0},
		{"a server enrolled in the same second", forAYear, server("founder"), 0},
		{"the old server has left, but is not revoked", forAYear, member("old", "consul", api.MemberLeft), 1},
		{"the old server is switched off", forAYear, member("old", "consul", api.MemberFailed), 1},
		{"only a client is older", forAYear, member("client", "node", api.MemberAlive), 1},
		{"a new server has the name of an old one", forAYear, server("rebuilt"), 1},
		{"a server has never enrolled", forAYear, server("by-hand"), 0},
		{"the invitation is revoked", revoked, server("rebuilt"), 0},
		{"the invitation is short-lived", forADay, server("rebuilt"), 0},
	} {
		members := []api.AgentMember{server("new"), row.beside}

		found := evaluateInvitedServers([]api.Invitation{row.invitation}, members, hosts)
		if len(found) != row.warnings {
			t.Errorf("%s: %v, want %d warnings", row.name, found, row.warnings)
		}
	}
}
