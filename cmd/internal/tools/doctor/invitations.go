package doctor

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/enrolment"
	"muster/catalog/stats"
)

const (
	// An invitation that is valid for longLived or more is probably in a template for new hosts.
	longLived = 7 * 24 * time.Hour
	// maxInvitationNotice limits the warning, which otherwise covers the last quarter of an invitation's time.
	maxInvitationNotice = 30 * 24 * time.Hour
)

// checkInvitations reports the long-lived invitations that end soon, or that name only former servers. It reports
// nothing if there are none, or if the token may not list them, as on a client.
func checkInvitations(ctx context.Context, c *agentInfo) []Finding {
	if !c.stats().Has(stats.ACLGroup) || c.stats().Text(stats.LeaderAddr) == "" {
		return nil
	}

	invitations, err := c.Agent.Invitations(ctx)
	if refusal, is := errors.AsType[*client.Error](err); is && refusal.Status == http.StatusForbidden {
		return nil
	}
	if err != nil {
		return warn("`muster invite list` asks again", "the servers do not list the invitations: %v", err)
	}

	return append(evaluateInvitations(invitations, time.Now()), checkInvitedServers(ctx, c, invitations)...)
}

func isOpenAndLongLived(i api.Invitation) bool {
	return i.State == enrolment.StateOpen && !i.Created.IsZero() && i.Expires.Sub(i.Created) >= longLived
}

// replaceInvitation is the remedy for an invitation that new hosts cannot use much longer.
func replaceInvitation(i api.Invitation) string {
	return "give new hosts another from `muster invite create`, and then run `muster invite revoke " + i.ID + "`"
}

func evaluateInvitations(invitations []api.Invitation, now time.Time) (out []Finding) {
	for _, i := range invitations {
		if !isOpenAndLongLived(i) {
			continue
		}

		lifetime := i.Expires.Sub(i.Created)
		if i.Expires.Sub(now) <= min(lifetime/4, maxInvitationNotice) {
			ends := i.Expires.UTC().Format(time.RFC3339)
			out = append(out, warn(replaceInvitation(i), "the invitation %s enrolls no host after %s", i.ID, ends)...)
		}
	}
	return out
}

// checkInvitedServers reports the long-lived invitations that are older than all present servers.
//
// An invitation contains the addresses that the servers had when it was created. Hosts that have enrolled learn of new
// servers, so nobody notices that all those addresses are dead until the next new host fails to enroll. The servers do
// not store the addresses, so the check goes by the times of enrolment.
func checkInvitedServers(ctx context.Context, c *agentInfo, invitations []api.Invitation) []Finding {
	if !slices.ContainsFunc(invitations, isOpenAndLongLived) {
		return nil
	}

	members, err := c.ask.members()
	if err != nil {
		return skip("the invitations were not compared with the servers: %v", err)
	}

	hosts, err := c.Agent.EnrolledHosts(ctx)
	if err != nil {
		return warn("`muster host list` asks again", "the servers do not list the enrolled hosts: %v", err)
	}

	return evaluateInvitedServers(invitations, members, hosts)
}

func evaluateInvitedServers(invitations []api.Invitation, members []api.AgentMember, hosts []api.EnrolledHost) (out []Finding) {
	first := firstEnrolmentOfServers(members, hosts)

	for _, i := range invitations {
		if isOpenAndLongLived(i) && i.Created.Before(first) {
			out = append(out, warn(replaceInvitation(i), "the invitation %s is older than the enrolment of every present server, "+
				"so it enrolls no host unless a server still has one of the addresses in it", i.ID)...)
		}
	}
	return out
}

// firstEnrolmentOfServers returns the earliest enrolment among the servers that are alive. A replaced server does not
// count, even if nobody has revoked it. The time is zero if a server has not enrolled, because its age is then unknown.
func firstEnrolmentOfServers(members []api.AgentMember, hosts []api.EnrolledHost) time.Time {
	var times []time.Time
	for _, m := range members {
		if !isServer(m) || api.MemberStatus(m.Status) != api.MemberAlive {
			continue
		}

		at := slices.IndexFunc(hosts, func(h api.EnrolledHost) bool { return !h.Revoked && catalog.EqualFold(h.Node, m.Name) })
		if at < 0 {
			return time.Time{}
		}
		times = append(times, hosts[at].Enrolled)
	}

	if len(times) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(times, time.Time.Compare)
}
