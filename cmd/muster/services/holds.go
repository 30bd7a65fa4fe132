package services

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

// selectionFlags are the flags of maint that make it act on a hold.
var selectionFlags = []string{"node", "service-name", "tag", "node-meta", "region", "zone"}

func holdFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "node", Usage: "hold the instances on the node `NAME`"},
		&cli.StringFlag{Name: "service-name", Usage: "hold the instances of the service `NAME`"},
		&cli.StringFlag{Name: "tag", Usage: "hold the instances with `TAG`"},
		&cli.StringSliceFlag{Name: "node-meta", Usage: "hold the instances on nodes with this `KEY=VALUE` in their meta (repeatable)"},
		&cli.StringFlag{Name: "region", Usage: "hold the instances in `REGION`"},
		&cli.StringFlag{Name: "zone", Usage: "hold the instances in `ZONE`"},
		console.SwitchFlag("dry-run", "only show what the hold would take out"),
		console.SwitchFlag("force", "set the hold even if a service loses its last healthy instance"),
		console.SwitchFlag("holds", "list only the holds"),
		console.YesFlag(),
		console.DatacenterFlag(),
	}
}

// selection returns what the flags select. An empty value is refused: it usually comes from an unset shell variable, and
// would select more than was meant.
func selection(c *cli.Context) (api.Selection, error) {
	for _, name := range selectionFlags {
		if name != "node-meta" && c.IsSet(name) && c.String(name) == "" {
			return api.Selection{}, console.Usagef(c, "-%s is empty", name)
		}
	}
	meta, err := keyValues(c, "node-meta")
	if err == nil && (c.IsSet("node-meta") && len(meta) == 0 || len(meta) < len(c.StringSlice("node-meta"))) {
		err = console.Usagef(c, "-node-meta needs a different key each time")
	}
	return api.Selection{Node: c.String("node"), Service: c.String("service-name"), Tag: c.String("tag"), NodeMeta: meta, Region: c.String("region"), Zone: c.String("zone")}, err
}

// changeHold sets or lifts the hold that the flags select.
func (s *commandSet) changeHold(c *cli.Context, agent *client.Client) error {
	selected, err := selection(c)
	if err != nil {
		return err
	}
	if c.Bool("enable") {
		return explainMissingHolds(s.setHold(c, agent, selected))
	}
	lifted, err := agent.LiftHold(c.Context, selected, c.String("datacenter"))
	if err != nil {
		return explainMissingHolds(err)
	}
	if !lifted {
		return fmt.Errorf("no hold has exactly this selection; %q lists them", s.Name+" maint -holds")
	}
	fmt.Fprintln(s.Stdout, "The hold is lifted")
	return nil
}

func (s *commandSet) setHold(c *cli.Context, agent *client.Client, selected api.Selection) error {
	hold := api.HoldRequest{Selection: selected, Reason: c.String("reason"), Expires: c.Duration("for"), Force: c.Bool("force"), DryRun: true}
	preview, err := agent.SetHold(c.Context, hold, c.String("datacenter"))
	if err != nil {
		return err
	}
	if err := s.Show(c, preview, func(w io.Writer) { printPreview(w, preview) }); err != nil {
		return err
	}
	var emptied []string
	for _, e := range preview.Services {
		if e.Empties() {
			emptied = append(emptied, e.Service)
		}
	}
	if len(emptied) > 0 && !hold.Force {
		return fmt.Errorf("nothing was changed: %s would have no healthy instance; add -force if you mean that", terminal.Printable(firstFew(emptied)))
	}
	if c.Bool("dry-run") {
		return nil
	}
	if err := s.Confirm(c, "These instances leave all answers, and so do matching ones that register later."); err != nil {
		return err
	}
	hold.DryRun = false
	set, err := agent.SetHold(c.Context, hold, c.String("datacenter"))
	if err == nil && c.String("format") != "json" {
		fmt.Fprintf(s.Stdout, "The hold on %s is set until %s\n", terminal.Printable(set.ID), endOfHold(set.Until, "you lift it"))
	}
	return err
}

func printPreview(w io.Writer, p *api.HoldPreview) {
	rows := [][]string{{"Service", "Selected", "Healthy now", "Healthy after", "Nodes"}}
	for _, e := range p.Services {
		rows = append(rows, []string{e.Service, strconv.Itoa(e.Selected), strconv.Itoa(e.Healthy + e.Left), strconv.Itoa(e.Left), firstFew(e.Nodes)})
	}
	if len(p.Services) > 0 {
		console.Table(w, rows)
	}
	if p.Partial {
		fmt.Fprintln(w, "The hold also selects services or nodes that this token may not read.")
	} else if len(p.Services) == 0 {
		fmt.Fprintln(w, "No instance matches now. Check the spelling, unless the hold is for instances that register later.")
	}
}

// firstFew lists the first names, and counts the others.
func firstFew(names []string) string {
	const shown = 5
	if len(names) > shown {
		names = append(slices.Clone(names[:shown]), fmt.Sprintf("and %d more", len(names)-shown))
	}
	return strings.Join(names, ", ")
}

func endOfHold(until time.Time, never string) string {
	if until.IsZero() {
		return never
	}
	return until.UTC().Format(time.RFC3339)
}

// listHolds implements -holds.
func (s *commandSet) listHolds(c *cli.Context, agent *client.Client) error {
	holds, err := agent.Holds(c.Context, client.Query{Datacenter: c.String("datacenter")})
	if err != nil {
		return explainMissingHolds(err)
	}
	return s.Show(c, holds, func(w io.Writer) {
		if len(holds) == 0 {
			fmt.Fprintln(w, s.NoResults("There are no holds."))
		}
		printHolds(w, holds)
	})
}

func printHolds(w io.Writer, holds []api.Hold) {
	rows := [][]string{{"Hold on", "Until", "Reason"}}
	for _, h := range holds {
		rows = append(rows, []string{h.ID, endOfHold(h.Until, "lifted"), cmp.Or(h.Reason, "-")})
	}
	if len(holds) > 0 {
		console.Table(w, rows)
	}
}

// holdsTimeout limits the wait for the holds in a list that must also work without servers.
const holdsTimeout = 2 * time.Second

// availableHolds returns the holds if a server has them at hand. Otherwise it prints why they are missing.
func (s *commandSet) availableHolds(c *cli.Context, agent *client.Client) []api.Hold {
	ctx, cancel := context.WithTimeout(c.Context, holdsTimeout)
	defer cancel()
	holds, err := agent.Holds(ctx, client.Query{Stale: true})
	if err != nil && !lacksHolds(err) {
		fmt.Fprintf(s.Stderr, "Holds are not listed: %s\n", terminal.Printable(err.Error()))
	}
	return holds
}

// lacksHolds reports whether an error comes from an agent that does not have the routes of holds.
func lacksHolds(err error) bool {
	refused, is := errors.AsType[*client.Error](err)
	return is && refused.Status == http.StatusNotFound
}

func explainMissingHolds(err error) error {
	if lacksHolds(err) {
		return fmt.Errorf("holds need a newer version of muster on this agent and on every server: %w", err)
	}
	return err
}
