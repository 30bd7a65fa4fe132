package tls

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
	"muster/cmd/muster/console"
)

// clusterCACommands returns the commands for the CA that the servers hold.
func (s *commandSet) clusterCACommands() []*cli.Command {
	return []*cli.Command{
		{
			Name: "import", Usage: "hand the cluster's own CA to the servers, so that hosts can enroll",
			Description: "The servers need ACLs, verify_incoming and verify_server_hostname. From then on their data and snapshots contain the key.",
			Flags: console.AgentFlags(
				&cli.StringFlag{Name: "ca", Usage: "`FILE` of the CA", Value: "muster-agent-ca.pem"},
				&cli.StringFlag{Name: "key", Usage: "`FILE` of the CA's key", Value: "muster-agent-ca-key.pem"},
				console.FormatFlag(),
			),
			Action: s.AgentAction(s.importCA),
		},
		{
			Name: "replace", Usage: "replace the servers' CA by a new one, on all enrolled hosts",
			Description: "It returns when the old CA is no longer trusted. If it is interrupted, the servers continue.",
			Flags:       console.AgentFlags(console.FormatFlag()),
			Action:      s.AgentAction(s.replaceCA),
		},
		{
			Name: "status", Usage: "show the servers' CA",
			Flags: console.AgentFlags(console.FormatFlag()),
			Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
				ca, err := agent.ClusterCA(c.Context)
				if err != nil {
					return err
				}
				return s.showCA(c, ca)
			}),
		},
	}
}

func (s *commandSet) showCA(c *cli.Context, ca api.ClusterCA) error {
	return s.Show(c, ca, func(w io.Writer) {
		state := "in use"
		if ca.Replacing {
			state = "being replaced"
		}
		console.Table(w, [][]string{
			{"Fingerprint:", ca.Fingerprint}, {"Expires:", ca.Expires.UTC().Format(time.DateOnly)}, {"State:", state},
			{"Hosts behind:", cmp.Or(strings.Join(ca.Lagging, ", "), "none")},
		})
	})
}

func (s *commandSet) importCA(c *cli.Context, agent *client.Client) error {
	cert, err := os.ReadFile(c.String("ca"))
	if err != nil {
		return fmt.Errorf("-ca: %w", err)
	}
	key, err := os.ReadFile(c.String("key"))
	if err != nil {
		return fmt.Errorf("-key: %w", err)
	}
	ca, err := agent.ImportCA(c.Context, api.ImportedCA{Certificate: string(cert), Key: string(key)})
	if err != nil {
		return err
	}
	return s.showCA(c, ca)
}

// settleTime is how long replaceCA waits for hosts after the last step, and for an agent that does not answer.
const settleTime = 15 * time.Second

func (s *commandSet) replaceCA(c *cli.Context, agent *client.Client) error {
	ca, err := agent.ReplaceCA(c.Context)
	if err != nil {
		return err
	}
	for replacing := time.Now(); ca.Replacing || len(ca.Lagging) > 0 && time.Since(replacing) < settleTime; {
		if err := wait.Sleep(c.Context, 250*time.Millisecond); err != nil {
			return err
		}
		now, err := agent.ClusterCA(c.Context)
		switch {
		case err != nil && time.Since(replacing) > settleTime:
			return fmt.Errorf("the servers continue to replace the CA, and `%s tls ca status` shows how far they are: %w", s.Name, err)
		case err != nil: // connections of the old CA end in the last step
		case now.Replacing:
			ca, replacing = now, time.Now()
		default:
			ca = now
		}
	}
	return s.showCA(c, ca)
}
