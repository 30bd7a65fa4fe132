package resolver

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/internal/hostdns"
)

// anchorsTimeout limits the wait for the trust anchors. A plan can be made without them.
const anchorsTimeout = 3 * time.Second

// trustAnchors fetches the trust anchors of the target's zones from the agent. An error means that they are unknown.
func (s *commandSet) trustAnchors(c *cli.Context, t *hostdns.Target) error {
	if c.Bool("no-trust-anchors") {
		return nil
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, anchorsTimeout)
	defer cancel()
	status, err := agent.DNSSEC(ctx, client.Query{Stale: true})
	if refused, is := errors.AsType[*client.Error](err); is && refused.Status == http.StatusNotFound {
		return nil // older servers do not support DNSSEC
	}
	if err != nil {
		return err
	}
	var anchors []hostdns.Anchor
	for _, z := range status.Zones {
		for _, a := range z.Anchors {
			anchors = append(anchors, hostdns.Anchor{Zone: strings.ToLower(strings.TrimSuffix(z.Name, ".")), DS: a.DS})
		}
	}
	return t.Trust(anchors)
}
