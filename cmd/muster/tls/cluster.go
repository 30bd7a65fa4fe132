package tls

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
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
			Name: "import", Usage: "hand your own CA to the servers, so that hosts can enroll or datacenters can join",
			Description: "The servers need ACLs, verify_incoming and verify_server_hostname. From then on their data and snapshots contain the key.\n" +
				"Servers that have a CA replace it by this one, as with `tls ca replace`.",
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
			Name: "status", Usage: "show the servers' CA, and the linked datacenters",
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
		if len(ca.Datacenters) == 0 {
			return
		}
		rows := [][]string{{"Datacenter", "Fingerprint", "State"}}
		for _, d := range ca.Datacenters {
			rows = append(rows, []string{d.Name, cmp.Or(d.Fingerprint, "-"), d.State})
		}
		fmt.Fprintln(w)
		console.Table(w, rows)
		for _, d := range ca.Datacenters {
			if d.Reason != "" {
				fmt.Fprintf(w, "%s: %s\n", d.Name, d.Reason)
			}
		}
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
	return s.awaitCA(c, agent, ca)
}

// settleTime is how long awaitCA waits for hosts and datacenters after the last step, and for an agent that does not answer.
const settleTime = 15 * time.Second

func (s *commandSet) replaceCA(c *cli.Context, agent *client.Client) error {
	ca, err := agent.ReplaceCA(c.Context)
	if err != nil {
		return err
	}
	return s.awaitCA(c, agent, ca)
}

// awaitCA waits for the end of a replacement, and shows the CA.
func (s *commandSet) awaitCA(c *cli.Context, agent *client.Client, ca api.ClusterCA) error {
	behind := func(d api.LinkedDatacenter) bool { return d.State == api.LinkBehind }
	for replacing := time.Now(); ca.Replacing || (len(ca.Lagging) > 0 || slices.ContainsFunc(ca.Datacenters, behind)) && time.Since(replacing) < settleTime; {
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
	for _, d := range ca.Datacenters {
		if d.Reason != "" {
			fmt.Fprintf(s.Stderr, "Warning: the datacenter %s may still trust an older CA. It follows by itself, and `%s tls ca status` shows when.\n", console.Cell(d.Name), s.Name)
		}
	}
	return s.showCA(c, ca)
}
