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

// anchorsTimeout is how long a plan waits for the trust anchors. It is good without them, too.
const anchorsTimeout = 3 * time.Second

// trustAnchors asks the agent for the trust anchors of the target's zones. The error says why they are not known.
func (s *shell) trustAnchors(c *cli.Context, t *hostdns.Target) error {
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
		return nil // the servers are of an older version, which signs nothing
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
