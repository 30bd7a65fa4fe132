package cluster

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

func (s *shell) keyringCommand() *cli.Command {
	return &cli.Command{
		Name:  "keyring",
		Usage: "list and change the keys that encrypt gossip",
		Description: "To rotate a key: -install NEW, then -use NEW, then -remove OLD. Wait for each step to succeed.\n" +
			"KEY \"-\" is read from standard input, so that other users cannot see it in the process list.",
		Flags: console.AgentFlags(
			console.SwitchFlag("list", "list the keys of all members"),
			console.SwitchFlag("list-primary", "list the keys that members encrypt with"),
			&cli.StringFlag{Name: "install", Usage: "install `KEY` on all members"},
			&cli.StringFlag{Name: "use", Usage: "make all members encrypt with `KEY`; install it first"},
			&cli.StringFlag{Name: "remove", Usage: "remove `KEY` from all members; it must not be in use"},
			&cli.IntFlag{Name: "relay-factor", Usage: "accepted for compatibility with Consul and ignored; 0 to 5"},
			console.SwitchFlag("local-only", "with -list, only this datacenter"),
			console.FormatFlag(),
		),
		Action: s.keyring,
	}
}

// keyChange is what one flag of the keyring command does.
type keyChange struct {
	flag, doing string
	change      func(*client.Client, *cli.Context, string, client.KeyringOptions) error
}

var keyChanges = [...]keyChange{
	{"install", "Installing new gossip encryption key...", func(a *client.Client, c *cli.Context, key string, k client.KeyringOptions) error {
		return a.InstallKey(c.Context, key, k)
	}},
	{"use", "Changing primary gossip encryption key...", func(a *client.Client, c *cli.Context, key string, k client.KeyringOptions) error {
		return a.UseKey(c.Context, key, k)
	}},
	{"remove", "Removing gossip encryption key...", func(a *client.Client, c *cli.Context, key string, k client.KeyringOptions) error {
		return a.RemoveKey(c.Context, key, k)
	}},
}

func (s *shell) keyring(c *cli.Context) error {
	if err := console.Arguments(c, 0, 0); err != nil {
		return err
	}
	var changes []keyChange
	for _, change := range keyChanges {
		if c.IsSet(change.flag) {
			changes = append(changes, change)
		}
	}
	k := client.KeyringOptions{RelayFactor: c.Int("relay-factor"), LocalOnly: c.Bool("local-only")}
	list := c.Bool("list") || c.Bool("list-primary")
	switch {
	case len(changes) > 1 || list == (len(changes) == 1) || c.Bool("list") && c.Bool("list-primary"):
		return console.Usagef(c, "use one of -list, -list-primary, -install, -use, -remove")
	case k.RelayFactor < 0 || k.RelayFactor > 5:
		return console.Usagef(c, "-relay-factor %d is outside 0 to 5", k.RelayFactor)
	case k.LocalOnly && !list:
		return console.Usagef(c, "-local-only needs -list or -list-primary")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	if list {
		return s.listKeys(c, agent, k)
	}
	return s.changeKeys(c, agent, changes[0], k)
}

func (s *shell) changeKeys(c *cli.Context, agent *client.Client, change keyChange, k client.KeyringOptions) error {
	key := c.String(change.flag)
	if key == "-" {
		text, err := io.ReadAll(io.LimitReader(s.Stdin, 1<<10))
		if err != nil {
			return fmt.Errorf("read the key: %w", err)
		}
		key = strings.TrimSpace(string(text))
	}
	if key == "" {
		return console.Usagef(c, "-%s: KEY is empty (`%s keygen` makes one)", change.flag, s.Name)
	}
	fmt.Fprintf(s.Stdout, "==> %s\n", change.doing)
	return change.change(agent, c, key, k)
}

func (s *shell) listKeys(c *cli.Context, agent *client.Client, k client.KeyringOptions) error {
	rings, err := agent.GossipKeys(c.Context, k)
	if err != nil {
		return err
	}
	err = s.Show(c, rings, func(w io.Writer) {
		fmt.Fprintln(w, "==> Gathering installed encryption keys...")
		for _, ring := range rings {
			keys := ring.Keys
			if c.Bool("list-primary") {
				keys = ring.PrimaryKeys
			}
			fmt.Fprintf(w, "\n%s:\n", poolName(ring))
			for _, key := range slices.Sorted(maps.Keys(keys)) {
				fmt.Fprintf(w, "  %s [%d/%d]\n", key, keys[key], ring.NumNodes)
			}
		}
	})
	if err != nil {
		return err
	}
	return s.failedMembers(rings)
}

func poolName(ring api.Keyring) string {
	if ring.WAN {
		return "WAN"
	}
	return ring.Datacenter + " (LAN)"
}

// failedMembers tells which members did not say what keys they hold; with any, the list is not whole.
func (s *shell) failedMembers(rings []api.Keyring) error {
	failed := false
	for _, ring := range rings {
		if len(ring.Messages) == 0 {
			continue
		}
		failed = true
		fmt.Fprintf(s.Stderr, "%s error: %d/%d nodes reported failure\n", poolName(ring), len(ring.Messages), ring.NumNodes)
		for _, member := range slices.Sorted(maps.Keys(ring.Messages)) {
			fmt.Fprintf(s.Stderr, "  %s: %s\n", member, terminal.Printable(ring.Messages[member]))
		}
	}
	if failed {
		return errors.New("some members did not report their keys; the list is incomplete")
	}
	return nil
}
