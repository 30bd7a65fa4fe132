package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
)

// lookAtDNSSEC has nothing to say while the DNS zones are not signed.
func lookAtDNSSEC(ctx context.Context, c *chart) []Finding {
	status, err := c.Agent.DNSSEC(ctx, client.Query{Stale: true})
	if refused, is := errors.AsType[*client.Error](err); is && refused.Status == http.StatusNotFound {
		return nil // the servers are of an older version
	}
	if err != nil {
		return skip("not known: %v", err)
	}
	if !status.Signed {
		return nil
	}
	health, err := c.Agent.AutopilotHealth(ctx, client.Query{})
	if err != nil {
		health = &api.AutopilotHealth{} // for another check to tell
	}
	return judgeDNSSEC(status, health.Servers, time.Now())
}

// judgeDNSSEC warns of what makes resolvers reject answers, before it does.
func judgeDNSSEC(status *api.DNSSEC, servers []api.AutopilotServerHealth, now time.Time) []Finding {
	var out []Finding
	for _, s := range servers {
		off, err := time.ParseDuration(s.ClockOffset)
		if err == nil && off.Abs() >= clockOff {
			finding := warn
			if off.Abs() >= clockBad {
				finding = fail
			}
			out = append(out, finding("synchronize all clocks with chrony or systemd-timesyncd",
				"the clock of server %s differs from the leader's by %s, and signatures are valid only for a limited time", s.Name, rounded(off.Abs()))...)
		}
	}
	if status.Restored {
		out = append(out, warn("compare them with `muster dnssec ds`. If they are newer, import the newer keys. Otherwise `muster dnssec export | muster dnssec import -` ends this warning",
			"the keys come from a snapshot that was restored, and resolvers may have other trust anchors")...)
	}
	for _, k := range status.Keys {
		switch {
		case k.State != "leaving":
		case k.Next == nil:
			out = append(out, warn("give all resolvers the anchors that `muster dnssec ds` prints, then run `muster dnssec roll -confirm`",
				"a rollover has been waiting for you since %s", k.Since.UTC().Format(time.DateOnly))...)
		case k.Next.Sub(now) < soon:
			out = append(out, warn("make sure that all resolvers have the new key that `muster dnssec ds` prints",
				"key %d is revoked at %s. Resolvers that trust no other then reject all answers", k.KeyTag, k.Next.UTC().Format(time.RFC3339))...)
		}
	}
	if len(out) > 0 {
		return out
	}
	active := "none"
	for _, k := range status.Keys {
		if k.State == "active" {
			active = fmt.Sprint(k.KeyTag)
		}
	}
	return ok("%s signed with key %s", terminal.Count(len(status.Zones), "zone"), active)
}
