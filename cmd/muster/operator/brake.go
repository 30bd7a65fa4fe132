package operator

import (
	"fmt"
	"io"
	"strconv"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) brakeListCommand() *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "list the services with an active brake",
		Description: "The brake keeps failing instances in DNS answers when too many fail at once.",
		Flags:       console.ReadFlags(),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			brakes, err := agent.Brakes(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.Show(c, brakes, func(w io.Writer) {
				if len(brakes) == 0 {
					fmt.Fprintln(w, "No brake is active.")
					return
				}
				rows := [][]string{{"Service", "Failed", "Of", "Allowed", "Since Index", "Lifted"}}
				for _, b := range brakes {
					rows = append(rows, []string{
						b.Service, strconv.Itoa(b.Failed), strconv.Itoa(b.Of), fmt.Sprintf("%d%%", b.Percent),
						strconv.FormatUint(b.Index, 10), strconv.FormatBool(b.Lifted),
					})
				}
				console.Table(w, rows)
			})
		}),
	}
}

func (s *commandSet) brakeLiftCommand() *cli.Command {
	return &cli.Command{
		Name:        "lift",
		Usage:       "release the brake: DNS leaves out the failing instances of a service",
		ArgsUsage:   "SERVICE",
		Description: "The brake stays off until the service has recovered.",
		Flags:       console.AgentFlags(console.DatacenterFlag()),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 1, 1, "the name of a service"); err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			if err := agent.LiftBrake(c.Context, c.Args().First(), c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "The brake of service %q is lifted\n", c.Args().First())
			return nil
		},
	}
}
