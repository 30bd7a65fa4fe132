package doctor

import (
	"context"
	"errors"
	"net/http"
	"time"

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

// checkInvitations reports the long-lived invitations that end soon. It reports nothing if there are none, or if the
// token may not list them, as on a client.
func checkInvitations(ctx context.Context, c *agentInfo) []Finding {
	if !c.stats().Has(stats.ACLGroup) || c.stats().Text(stats.LeaderAddr) == "" {
		return nil
	}

	invitations, err := c.Agent.Invitations(ctx)
	if refusal, is := errors.AsType[*client.Error](err); is && refusal.Status == http.StatusForbidden {
		return nil
	}
	if err != nil && !client.IsNotFound(err) { // older agents have no invitations
		return warn("`muster invite list` asks again", "the servers do not list the invitations: %v", err)
	}
	return evaluateInvitations(invitations, time.Now())
}

func evaluateInvitations(invitations []api.Invitation, now time.Time) (out []Finding) {
	for _, i := range invitations {
		lifetime := i.Expires.Sub(i.Created)
		if i.State != enrolment.StateOpen || i.Created.IsZero() || lifetime < longLived {
			continue
		}

		if i.Expires.Sub(now) <= min(lifetime/4, maxInvitationNotice) {
			remedy := "give new hosts another from `muster invite create`, and then run `muster invite revoke " + i.ID + "`"
			ends := i.Expires.UTC().Format(time.RFC3339)
			out = append(out, warn(remedy, "the invitation %s enrolls no host after %s", i.ID, ends)...)
		}
	}
	return out
}
