package cluster

import (
	"context"
	"crypto/rand"
	"encoding/base64"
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

func (s *commandSet) keyringCommand() *cli.Command {
	return &cli.Command{
		Name:  "keyring",
		Usage: "list and change the keys that encrypt gossip",
		Description: "-rotate replaces the key in all datacenters. If it fails or is interrupted, run it again.\n" +
			"To choose the new key yourself: -install NEW, then -use NEW, then -remove OLD. Wait for each step to succeed.\n" +
			"KEY \"-\" is read from standard input, so that other users cannot see it in the process list.",
		Flags: console.AgentFlags(
			console.SwitchFlag("list", "list the keys of all members"),
			console.SwitchFlag("list-primary", "list the keys that members encrypt with"),
			console.SwitchFlag("rotate", "make all members use a new key, and remove the old keys"),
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

// keyChange is the operation behind one flag of the keyring command.
type keyChange struct {
	flag, message string
	change        func(*client.Client, context.Context, string, client.KeyringOptions) error
}

var (
	installKey = keyChange{"install", "Installing new gossip encryption key...", (*client.Client).InstallKey}
	useKey     = keyChange{"use", "Changing primary gossip encryption key...", (*client.Client).UseKey}
	removeKey  = keyChange{"remove", "Removing gossip encryption key...", (*client.Client).RemoveKey}
)

func (s *commandSet) keyring(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	var changes []keyChange
	for _, change := range []keyChange{installKey, useKey, removeKey} {
		if c.IsSet(change.flag) {
			changes = append(changes, change)
		}
	}
	operations := len(changes)
	for _, flag := range []string{"list", "list-primary", "rotate"} {
		if c.Bool(flag) {
			operations++
		}
	}

	k := client.KeyringOptions{RelayFactor: c.Int("relay-factor"), LocalOnly: c.Bool("local-only")}
	list := c.Bool("list") || c.Bool("list-primary")
	switch {
	case operations != 1:
		return console.Usagef(c, "use one of -list, -list-primary, -install, -use, -remove, -rotate")
	case k.RelayFactor < 0 || k.RelayFactor > 5:
		return console.Usagef(c, "-relay-factor %d is outside 0 to 5", k.RelayFactor)
	case k.LocalOnly && !list:
		return console.Usagef(c, "-local-only needs -list or -list-primary")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}

	switch {
	case list:
		return s.listKeys(c, agent, k)
	case c.Bool("rotate"):
		return s.rotateKey(c.Context, agent, k)
	default:
		return s.changeKeys(c, agent, changes[0], k)
	}
}

func (s *commandSet) changeKeys(c *cli.Context, agent *client.Client, change keyChange, k client.KeyringOptions) error {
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
	return s.applyKeyChange(c.Context, agent, change, key, k)
}

func (s *commandSet) applyKeyChange(ctx context.Context, agent *client.Client, change keyChange, key string, k client.KeyringOptions) error {
	fmt.Fprintf(s.Stdout, "==> %s\n", change.message)
	return change.change(agent, ctx, key, k)
}

func (s *commandSet) listKeys(c *cli.Context, agent *client.Client, k client.KeyringOptions) error {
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
	return s.reportFailedMembers(rings)
}

func poolName(ring api.Keyring) string {
	if ring.WAN {
		return "WAN"
	}
	return ring.Datacenter + " (LAN)"
}

// reportFailedMembers prints the members that did not report their keys. It returns an error if there are any.
func (s *commandSet) reportFailedMembers(rings []api.Keyring) error {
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

// keyBytes is the length of an AES-256 key.
const keyBytes = 32

func newGossipKey() string {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // never fails (crypto/rand)
	return base64.StdEncoding.EncodeToString(key)
}

func (s *commandSet) keygenCommand() *cli.Command {
	return &cli.Command{
		Name:  "keygen",
		Usage: "print a new key for gossip encryption",
		Flags: []cli.Flag{console.FormatFlag()},
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 0); err != nil {
				return err
			}
			text := newGossipKey()
			return s.Show(c, text, func(w io.Writer) { fmt.Fprintln(w, text) })
		},
	}
}
