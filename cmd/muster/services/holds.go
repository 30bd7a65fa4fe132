package services

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

// selectionFlags are the flags of maint that make it act on a hold.
var selectionFlags = []string{"node", "service-name", "tag", "node-meta", "region", "zone"}

func holdFlags() []cli.Flag {
	return []cli.Flag{
		selectionFlag("node", "hold the instances on the node `NAME`"),
		selectionFlag("service-name", "hold the instances of the service `NAME`"),
		selectionFlag("tag", "hold the instances with `TAG`"),
		&cli.StringSliceFlag{Name: "node-meta", Usage: "hold the instances on nodes with this `KEY=VALUE` in their meta (repeatable)"},
		selectionFlag("region", "hold the instances in `REGION`"),
		selectionFlag("zone", "hold the instances in `ZONE`"),
		console.SwitchFlag("dry-run", "only show what the hold would take out"),
		console.SwitchFlag("force", "set the hold even if a service loses its last healthy instance"),
		console.SwitchFlag("holds", "list only the holds"),
		console.YesFlag(),
		console.DatacenterFlag(),
	}
}

func selectionFlag(name, usage string) cli.Flag {
	return &cli.GenericFlag{Name: name, Usage: usage, Value: new(countedString)}
}

// countedString is the value of a flag. It implements [cli.Countable].
type countedString struct {
	text  string
	count int
}

func (v *countedString) String() string { return v.text }
func (v *countedString) Count() int     { return v.count }

func (v *countedString) Set(text string) error {
	v.text = text
	v.count++
	return nil
}

// selection returns what the flags select. An empty value is refused: it usually comes from an unset shell variable, and
// would select more than was meant. A repeated flag would select less.
func selection(c *cli.Context) (api.Selection, error) {
	for _, name := range selectionFlags {
		if name != "node-meta" && c.IsSet(name) && c.String(name) == "" {
			return api.Selection{}, console.Usagef(c, "-%s is empty", name)
		}
		if c.Count(name) > 1 {
			return api.Selection{}, console.Usagef(c, "-%s is repeated; a hold takes one value, so run the command once for each", name)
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
	if err := s.ShowWithAdvice(c, preview, func(w, advice io.Writer) { printPreview(w, advice, preview) }); err != nil {
		return err
	}
	var emptied []string
	for _, e := range preview.Services {
		if e.Empties() {
			emptied = append(emptied, e.Service)
		}
	}
	if len(emptied) > 0 && !hold.Force {
		return fmt.Errorf("nothing was changed: %s would have no healthy instance; add -force if you mean that", terminal.OneLine(firstFew(emptied)))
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
		console.Linef(s.Stdout, "The hold on %s is set until %s", set.ID, endOfHold(set.Until, "you lift it"))
	}
	return err
}

func printPreview(w, advice io.Writer, p *api.HoldPreview) {
	rows := [][]string{{"Service", "Selected", "Healthy now", "Healthy after", "Nodes"}}
	for _, e := range p.Services {
		rows = append(rows, []string{e.Service, strconv.Itoa(e.Selected), strconv.Itoa(e.Healthy + e.Left), strconv.Itoa(e.Left), firstFew(e.Nodes)})
	}
	if len(p.Services) > 0 {
		console.Table(w, rows)
	}
	for _, e := range p.Services {
		if e.Kept != e.KeptAfter {
			console.Linef(w, "Critical instances of %s that a guard keeps in DNS: %d now, %d after.", e.Service, e.Kept, e.KeptAfter)
		}
		for _, role := range e.Roles {
			console.Linef(w, "The role %s.%s loses its holder.", role, e.Service)
		}
	}
	if p.Partial {
		fmt.Fprintln(advice, "The hold also selects services or nodes that this token may not read.")
	} else if len(p.Services) == 0 {
		fmt.Fprintln(advice, "No instance matches now. Check the spelling, unless the hold is for instances that register later.")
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
	return s.ShowWithAdvice(c, holds, func(w, advice io.Writer) {
		if len(holds) == 0 {
			fmt.Fprintln(advice, s.NoResults("There are no holds."))
		}
		printHolds(w, holds)
	})
}

func printHolds(w io.Writer, holds []api.Hold) {
	rows := [][]string{{"Hold on", "Until", "Reason"}}
	for _, h := range holds {
		rows = append(rows, []string{h.ID, endOfHold(h.Until, "no end"), cmp.Or(h.Reason, "-")})
	}
	if len(holds) > 0 {
		console.Table(w, rows)
	}
}

// holdsTimeout limits the wait for the holds in a command that must also work without servers.
const holdsTimeout = 2 * time.Second

// availableHolds returns the holds if a server has them at hand. Otherwise it prints why they are missing.
func (s *commandSet) availableHolds(c *cli.Context, agent *client.Client) (holds []api.Hold, known bool) {
	ctx, cancel := context.WithTimeout(c.Context, holdsTimeout)
	defer cancel()
	holds, err := agent.Holds(ctx, client.Query{Stale: true})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("no server has answered within %v", holdsTimeout)
	}
	if err != nil {
		console.Linef(s.Stderr, "Holds are not listed: %s", explainMissingHolds(err).Error())
	}
	return holds, err == nil
}

// warnOfHolds names the holds that keep an instance of the agent out, or with an empty ID any of its instances.
func (s *commandSet) warnOfHolds(c *cli.Context, agent *client.Client, id string) {
	checks, err := catalogChecksOf(c.Context, agent)
	// A deployment's token often may write its service, and not read the agent. It must not get a warning each time.
	if refused, is := errors.AsType[*client.Error](err); err != nil && !(is && refused.Status == http.StatusForbidden) {
		console.Linef(s.Stderr, "A hold may still apply. The lookup failed: %s", err.Error())
	}
	held := map[string][]string{} // instance IDs, by the description of their hold
	for _, k := range checks {
		if catalog.OriginOfCheck(k.CheckID, k.ServiceID) == catalog.FromHold && (id == "" || id == k.ServiceID) {
			held[k.Notes] = append(held[k.Notes], k.ServiceID)
		}
	}
	for _, hold := range slices.Sorted(maps.Keys(held)) {
		console.Linef(s.Stderr, "A hold still keeps %s out: %s", firstFew(held[hold]), hold)
	}
	if len(held) > 0 {
		fmt.Fprintf(s.Stderr, "To lift a hold, add its selection, as in %q. %q lists the holds.\n", s.Name+" maint -disable -node NAME", s.Name+" maint -holds")
	}
}

// catalogChecksOf returns the checks that the catalog has for the agent's node. Unlike its own, they include those of holds.
func catalogChecksOf(ctx context.Context, agent *client.Client) ([]api.HealthCheck, error) {
	ctx, cancel := context.WithTimeout(ctx, holdsTimeout)
	defer cancel()
	self, err := agent.Self(ctx)
	if err != nil {
		return nil, err
	}
	return agent.NodeChecks(ctx, self.Config.NodeName, client.Query{Stale: true})
}

func explainMissingHolds(err error) error {
	if client.IsNotFound(err) {
		return fmt.Errorf("holds need a newer version of muster on this agent and on every server: %w", err)
	}
	return err
}
