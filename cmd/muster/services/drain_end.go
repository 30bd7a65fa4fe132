package services

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

// After a drain, an instance stays in maintenance until its checks have judged the new program. Only its own agent knows
// which checks are still awaited.

// awaitedTimeout limits the lookup of the awaited checks, because a unit's start may wait for the command.
const awaitedTimeout = 2 * time.Second

// endDrain runs "drain -end".
func (s *commandSet) endDrain(c *cli.Context) error {
	for _, flag := range []string{"min-others", "reason", "stay", "wait"} {
		if c.IsSet(flag) {
			return console.Usagef(c, "-end cannot be combined with -%s", flag)
		}
	}

	agent, err := s.Agent(c)
	if err != nil {
		return err
	}

	drained, err := endDrainOf(c.Context, agent, c.String("service"))
	for deadline := time.Now().Add(registrationTime); client.IsNotFound(err) && time.Now().Before(deadline); {
		if err := wait.Sleep(c.Context, 100*time.Millisecond); err != nil {
			return err
		}
		drained, err = endDrainOf(c.Context, agent, c.String("service"))
	}
	if err != nil {
		return err
	}

	console.Linef(s.Stdout, "%s is no longer drained", drained.subject())
	s.warnAfterMaintenance(c, agent, drained)
	return nil
}

// registrationTime is how long "drain -end" waits for an unknown service. A script runs it just after it has started a
// container, which the agent may not have seen yet.
const registrationTime = 3 * time.Second

func endDrainOf(ctx context.Context, agent *client.Client, service string) (target, error) {
	drained, err := findTarget(ctx, agent, service)
	for _, id := range drained.ids {
		if err := agent.EndDrain(ctx, id); err != nil {
			return drained, err
		}
	}
	return drained, err
}

// warnAfterMaintenance says what still keeps a target out of DNS.
func (s *commandSet) warnAfterMaintenance(c *cli.Context, agent *client.Client, ended target) {
	for _, id := range ended.ids {
		s.warnOfWhatIsStillOut(c.Context, agent, id)
		s.warnOfHolds(c, agent, id)
	}
}

// warnOfWhatIsStillOut says which instances have other maintenance, or still wait after their drain. An empty ID means
// all instances of the agent.
func (s *commandSet) warnOfWhatIsStillOut(ctx context.Context, agent *client.Client, id string) {
	ctx, cancel := context.WithTimeout(ctx, awaitedTimeout)
	defer cancel()

	checks, err := agent.AgentStandings(ctx, "")
	if err != nil {
		return // the command has done its work, and this is only advice
	}

	s.warnOfOtherMaintenance(checks, id)

	awaited := awaitedByInstance(checks)
	for _, instance := range slices.Sorted(maps.Keys(awaited)) {
		if id == "" || id == instance {
			console.Linef(s.Stderr, "%s is still out: %s", instance, waitText(awaited[instance]))
		}
	}
}

// warnOfOtherMaintenance names the maintenance that the command has not ended. The node and each instance have their own.
func (s *commandSet) warnOfOtherMaintenance(checks []api.CheckStanding, id string) {
	for _, k := range checks {
		if catalog.OriginOfCheck(k.CheckID, k.ServiceID) != catalog.FromMaintenance || isDrainOver(&k) {
			continue
		}

		switch instance := terminal.Printable(k.ServiceID); {
		case id == "" && instance == "":
			console.Linef(s.Stderr, "The node is still out: it is in maintenance. To end that: %s maint -disable", s.Name)
		case instance != "" && (id == "" || id == k.ServiceID):
			console.Linef(s.Stderr, "%s is still out: it has its own maintenance or drain. To end that: %s maint -disable -service %s",
				instance, s.Name, terminal.ShellWord(instance))
		case instance == "":
			console.Linef(s.Stderr, "%s is still out: its node is in maintenance or drained. To end that: %s maint -disable",
				terminal.Printable(id), s.Name)
		}
	}
}

// awaitedByInstance returns the IDs of the awaited checks, by the ID of their instance.
func awaitedByInstance(checks []api.CheckStanding) map[string][]string {
	awaited := map[string][]string{}
	for _, k := range checks {
		if k.Awaited {
			awaited[k.ServiceID] = append(awaited[k.ServiceID], k.CheckID)
		}
	}
	return awaited
}

// awaitedChecksOf returns the IDs of the checks that an instance waits for, with those of its tags.
func awaitedChecksOf(c *api.ExplainedInstance) (ids []string) {
	for _, check := range c.Checks {
		if check.Awaited {
			ids = append(ids, check.CheckID)
		}
	}

	for _, t := range c.TagChecks {
		if t.Check.Awaited {
			ids = append(ids, t.Check.CheckID)
		}
	}
	return ids
}

// waitText returns text such as `after its drain, it waits for check "deep" to pass`.
func waitText(checkIDs []string) string {
	var quoted []string
	for _, id := range checkIDs {
		quoted = append(quoted, strconv.Quote(id))
	}

	noun := "check"
	if len(quoted) > 1 {
		noun = "checks"
	}
	return fmt.Sprintf("after its drain, it waits for %s %s to pass", noun, strings.Join(quoted, ", "))
}
