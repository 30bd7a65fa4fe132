package services

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/stats"
	"muster/cmd/muster/console"
)

// "checks" and "maint" list what one agent has. With -all they read the catalog, and accept a stale one, because people
// need them most in an outage.

// hostOf names the host of an agent. The address will do for a token that may not read the agent.
func hostOf(c *cli.Context, agent *client.Client) string {
	self, err := agent.Self(c.Context)
	if err != nil {
		return "the agent at " + agent.Addr()
	}
	return console.Cell(self.Config.NodeName)
}

// warnIfStale says that a list may be outdated. It cannot tell with a token that may not read the agent.
func (s *commandSet) warnIfStale(c *cli.Context, agent *client.Client) {
	self, err := agent.Self(c.Context)
	if err != nil {
		return
	}

	if age, _ := stats.Values(self.Stats).Duration(stats.CatalogAge); age > stats.StaleAge {
		s.Warnf("the agent's catalog is %s old, so later changes are missing.", age.Round(time.Second))
	}
}

// withoutCopiesOfHolds drops the checks that only show a hold as maintenance to Consul's clients.
func withoutCopiesOfHolds(checks []api.HealthCheck) []api.HealthCheck {
	type reason struct{ node, instance, notes string }

	held := map[reason]bool{}
	for _, k := range checks {
		if catalog.OriginOfCheck(k.CheckID, k.ServiceID) == catalog.FromHold {
			held[reason{k.Node, k.ServiceID, k.Notes}] = true
		}
	}

	return slices.DeleteFunc(checks, func(k api.HealthCheck) bool {
		isMaintenance := catalog.OriginOfCheck(k.CheckID, k.ServiceID) == catalog.FromMaintenance
		return isMaintenance && held[reason{k.Node, k.ServiceID, k.Notes}]
	})
}

func (s *commandSet) checksOfAllHosts(c *cli.Context, agent *client.Client) error {
	query := client.Query{Stale: true, Filter: c.String("filter")}
	checks, err := agent.ChecksIn(c.Context, cmp.Or(c.String("status"), "any"), query)
	if err != nil {
		return err
	}

	checks = slices.DeleteFunc(withoutCopiesOfHolds(checks), func(k api.HealthCheck) bool {
		return !selectsService(c.String("service"), k.ServiceName, k.ServiceID)
	})
	slices.SortStableFunc(checks, func(a, b api.HealthCheck) int { return worstFirst(a.Status, b.Status) })

	s.warnIfStale(c, agent)

	return s.ShowWithAdvice(c, checks, func(w, advice io.Writer) {
		if len(checks) == 0 {
			fmt.Fprintln(advice, s.NoResults("No checks match on any host."))
			return
		}

		rows := [][]string{{"Node", "Check", "Service", "Kind", "Status", "Output"}}
		for _, k := range checks {
			output := outputSummary(&api.CheckStanding{Output: k.Output, Notes: k.Notes})
			rows = append(rows, []string{k.Node, k.CheckID, k.ServiceID, k.Type, k.Status, output})
		}
		console.Table(w, dropEmptyColumns(rows))
	})
}

func (s *commandSet) maintOfAllHosts(c *cli.Context, agent *client.Client) error {
	checks, err := agent.ChecksIn(c.Context, string(catalog.Critical), client.Query{Stale: true})
	if err != nil {
		return err
	}

	checks = slices.DeleteFunc(withoutCopiesOfHolds(checks), func(k api.HealthCheck) bool {
		return catalog.OriginOfCheck(k.CheckID, k.ServiceID) != catalog.FromMaintenance
	})

	s.warnIfStale(c, agent)

	return s.ShowWithAdvice(c, checks, func(w, advice io.Writer) {
		holds, _ := s.availableHolds(c, agent) // it says so if they are unknown
		printHolds(w, holds)

		if len(checks) == 0 {
			fmt.Fprintln(advice, s.NoResults("No host has maintenance of its own."))
			return
		}
		if len(holds) > 0 {
			fmt.Fprintln(w)
		}

		rows := [][]string{{"Node", "Instance", "Reason"}}
		for _, k := range checks {
			rows = append(rows, []string{k.Node, cmp.Or(k.ServiceID, "(all)"), k.Notes})
		}
		console.Table(w, rows)
	})
}
