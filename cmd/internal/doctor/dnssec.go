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

// checkDNSSEC reports nothing while the zones are not signed.
func checkDNSSEC(ctx context.Context, c *agentInfo) []Finding {
	status, err := c.Agent.DNSSEC(ctx, client.Query{Stale: true})
	if refused, is := errors.AsType[*client.Error](err); is && refused.Status == http.StatusNotFound {
		return nil // older servers do not support DNSSEC
	}
	if err != nil {
		return skip("not known: %v", err)
	}
	if !status.Signed {
		return nil
	}
	health, err := c.Agent.AutopilotHealth(ctx, client.Query{})
	if err != nil {
		health = &api.AutopilotHealth{} // the quorum check reports the error
	}
	return evaluateDNSSEC(status, health.Servers, time.Now())
}

// evaluateDNSSEC warns early of conditions that make resolvers reject answers.
func evaluateDNSSEC(status *api.DNSSEC, servers []api.AutopilotServerHealth, now time.Time) []Finding {
	var out []Finding
	for _, s := range servers {
		off, err := time.ParseDuration(s.ClockOffset)
		if err == nil && off.Abs() >= clockWarnOffset {
			finding := warn
			if off.Abs() >= clockFailOffset {
				finding = fail
			}
			out = append(out, finding("synchronize all clocks with chrony or systemd-timesyncd",
				"the clock of server %s differs from the leader's by %s, and signatures are valid only for a limited time", s.Name, roundOffset(off.Abs()))...)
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
		case k.Next.Sub(now) < expiryWarning:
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
