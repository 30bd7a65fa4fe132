package operator

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *shell) autopilotGetCommand() *cli.Command {
	return &cli.Command{
		Name:  "get-config",
		Usage: "print the autopilot settings",
		Flags: console.ReadFlags(),
		Action: s.AskAgent(func(c *cli.Context, agent *client.Client) error {
			cfg, err := agent.AutopilotConfig(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			return s.Show(c, cfg, func(w io.Writer) {
				fmt.Fprintf(w, "CleanupDeadServers = %t\nLastContactThreshold = %s\nMaxTrailingLogs = %d\nMinQuorum = %d\nServerStabilizationTime = %s\n",
					cfg.CleanupDeadServers, cfg.LastContactThreshold, cfg.MaxTrailingLogs, cfg.MinQuorum, cfg.ServerStabilizationTime)
				fmt.Fprintf(w, "RedundancyZoneTag = %q\nDisableUpgradeMigration = %t\nUpgradeVersionTag = %q\n",
					cfg.RedundancyZoneTag, cfg.DisableUpgradeMigration, cfg.UpgradeVersionTag)
			})
		}),
	}
}

func (s *shell) autopilotSetCommand() *cli.Command {
	return &cli.Command{
		Name:        "set-config",
		Usage:       "change the autopilot settings",
		Description: "Settings without a flag stay unchanged.",
		Flags: console.AgentFlags(console.DatacenterFlag(),
			&cli.BoolFlag{Name: "cleanup-dead-servers", Usage: "remove failed servers once a healthy one replaces them", DefaultText: "unchanged"},
			&cli.DurationFlag{Name: "last-contact-threshold", Usage: "a server is unhealthy after `TIME` without contact to the leader", DefaultText: "unchanged"},
			&cli.Uint64Flag{Name: "max-trailing-logs", Usage: "a server is unhealthy if it is more than `N` log entries behind", DefaultText: "unchanged"},
			&cli.UintFlag{Name: "min-quorum", Usage: "never remove dead servers if fewer than `N` voters would remain", DefaultText: "unchanged"},
			&cli.DurationFlag{Name: "server-stabilization-time", Usage: "a new server can vote after it has been healthy for `TIME`", DefaultText: "unchanged"},
		),
		Action: s.autopilotSet,
	}
}

func (s *shell) autopilotSet(c *cli.Context) error {
	if err := console.Arguments(c, 0, 0); err != nil {
		return err
	}
	if !slices.ContainsFunc(autopilotSettings[:], c.IsSet) {
		return console.Usagef(c, "no setting is given")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	cfg, err := agent.AutopilotConfig(c.Context, client.Query{Datacenter: c.String("datacenter")})
	if err != nil {
		return err
	}
	for _, name := range autopilotSettings {
		if c.IsSet(name) {
			setAutopilot(c, cfg, name)
		}
	}
	written, err := agent.SetAutopilotConfig(c.Context, cfg, c.String("datacenter"))
	if err != nil {
		return err
	}
	if !written {
		return errors.New("somebody else changed the settings at the same moment; look at them and try again")
	}
	fmt.Fprintln(s.Stdout, "Configuration updated!")
	return nil
}

// autopilotSettings are the flags that each change one setting.
var autopilotSettings = [...]string{
	"cleanup-dead-servers", "last-contact-threshold", "max-trailing-logs", "min-quorum", "server-stabilization-time",
}

// setAutopilot changes the setting of one flag.
func setAutopilot(c *cli.Context, cfg *api.AutopilotConfig, flag string) {
	switch flag {
	case "cleanup-dead-servers":
		cfg.CleanupDeadServers = c.Bool(flag)
	case "last-contact-threshold":
		cfg.LastContactThreshold = c.Duration(flag).String()
	case "max-trailing-logs":
		cfg.MaxTrailingLogs = c.Uint64(flag)
	case "min-quorum":
		cfg.MinQuorum = c.Uint(flag)
	case "server-stabilization-time":
		cfg.ServerStabilizationTime = c.Duration(flag).String()
	}
}

func (s *shell) autopilotHealthCommand() *cli.Command {
	return &cli.Command{
		Name:        "health",
		Usage:       "print the health of the servers as the leader sees it",
		Description: "The exit code is 0 when all are healthy, 1 when some are not.",
		Flags:       console.ReadFlags(),
		Action: s.AskAgent(func(c *cli.Context, agent *client.Client) error {
			health, err := agent.AutopilotHealth(c.Context, console.Query(c))
			if err != nil {
				return err
			}
			if err := s.Show(c, health, func(w io.Writer) { printHealth(w, health) }); err != nil {
				return err
			}
			if !health.Healthy {
				return console.ErrReported
			}
			return nil
		}),
	}
}

func printHealth(w io.Writer, health *api.AutopilotHealth) {
	fmt.Fprintf(w, "Healthy:            %t\nFailure Tolerance:  %d\n\n", health.Healthy, health.FailureTolerance)
	rows := [][]string{{"Node", "ID", "Address", "Status", "Leader", "Voter", "Healthy", "Last Contact", "Stable Since"}}
	for _, h := range health.Servers {
		rows = append(rows, []string{
			h.Name, h.ID, h.Address, h.SerfStatus, fmt.Sprint(h.Leader), fmt.Sprint(h.Voter), fmt.Sprint(h.Healthy),
			contact(h.LastContact), h.StableSince.Format(time.RFC3339),
		})
	}
	console.Table(w, rows)
	for _, h := range health.Servers {
		if h.Problem != "" {
			fmt.Fprintf(w, "\n%s is not healthy: %s\n", h.Name, h.Problem)
		}
	}
}

// contact words how long ago the leader heard a server.
func contact(text string) string {
	if d, err := time.ParseDuration(text); err == nil && d < 0 {
		return "never"
	}
	return text
}
