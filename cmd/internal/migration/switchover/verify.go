package switchover

import (
	"context"
	"errors"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/migration/adoption"
)

// pollInterval separates two looks at an agent that is not ready yet.
const pollInterval = 200 * time.Millisecond

// verify waits until muster does all that Consul did. If the time runs out, it prints what is lacking, and fails.
func (s *Switch) verify(ctx context.Context, rec *record) error {
	muster, err := s.System.Connect(rec.ConsulAddr, musterUnit, s.MusterToken)
	if err != nil {
		return err
	}
	defer muster.Close()

	v := &verifier{Switch: s, muster: muster, before: &rec.Before}
	deadline := time.Now().Add(s.Wait)
	for {
		// The last look begins after the deadline, so that one slow look cannot fail a move.
		isLast := time.Now().After(deadline)

		findings := v.look(ctx)
		if len(findings) == 0 {
			return nil
		}
		if isLast {
			s.report(findings)
			return errors.New("muster does not do all that Consul did")
		}

		if err := wait.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// verifier compares muster with a baseline.
type verifier struct {
	*Switch
	muster *client.Client
	before *baseline

	// open has the subjects that have been wrong at every look. It is nil before the first one. Programs go on deploying
	// during a move, so what was right once is not held against muster later.
	open map[string]bool
}

// look returns what is wrong now, and is not accepted.
func (v *verifier) look(ctx context.Context) []adoption.Finding {
	agent, inCatalog, err := v.read(ctx)
	if err != nil {
		return []adoption.Finding{adoption.Found("", "muster does not answer on Consul's HTTP port as it should: %v", err)}
	}

	// The catalog lacks what a token may not register. It is reported only if the agent itself has the row.
	var findings []adoption.Finding
	open := map[string]bool{}
	for _, f := range slices.Concat(losses(v.before.registrations, agent, "muster"), losses(v.before.registrations, inCatalog, "muster's catalog")) {
		wasRight := v.open != nil && !v.open[f.Subject]
		if !wasRight && !open[f.Subject] && !v.accepts(f) {
			open[f.Subject] = true
			findings = append(findings, f)
		}
	}
	v.open = open

	if len(findings) > 0 {
		return findings
	}

	// DNS would not show this, because the sync's copies answer until the move has ended.
	if node := inCatalog.Checks[catalog.SerfHealth]; node.Status == catalog.Critical {
		return []adoption.Finding{adoption.Found("", "muster's servers keep this host out of DNS%s", excerpt(node.output))}
	}
	return slices.DeleteFunc(v.lookUp(ctx, agent), v.accepts)
}

func (v *verifier) read(ctx context.Context) (agent, inCatalog registrations, err error) {
	if err := v.muster.ReadyWithCurrentSettings(ctx); err != nil {
		return agent, inCatalog, err
	}
	agent, err = readAgent(ctx, v.muster)
	if err != nil {
		return agent, inCatalog, err
	}

	// A check may begin as passing, or keep its status from before the restart. Neither says that its probe works.
	standings, err := v.muster.AgentStandings(ctx, "")
	if err != nil {
		return agent, inCatalog, err
	}
	for _, standing := range standings {
		c, known := agent.Checks[standing.CheckID]
		if known && standing.Interval != "" && standing.LastProbe != nil {
			c.unprobed = standing.LastProbe.Result == ""
			if !c.unprobed && standing.LastProbe.Result != "passing" {
				c.Status = catalog.Status(standing.LastProbe.Result) // thresholds would hide the first failures
			}
			agent.Checks[standing.CheckID] = c
		}
	}

	self, err := v.muster.Self(ctx)
	if err != nil {
		return agent, inCatalog, err
	}
	inCatalog, err = readCatalog(ctx, v.muster, self.Config.NodeName)
	return agent, inCatalog, err
}

// lookUp asks muster's DNS for the names that Consul answered, unless an accepted difference has taken them out.
func (v *verifier) lookUp(ctx context.Context, agent registrations) []adoption.Finding {
	server := v.before.DNSServer
	for _, name := range v.before.namesOf(agent) {
		if _, wasInDNS := slices.BinarySearch(v.before.InDNS, name); !wasInDNS {
			continue
		}

		found, err := v.System.Resolves(ctx, server, name)
		if err != nil {
			return []adoption.Finding{adoption.Found("dns", "muster does not answer DNS queries at %s: %v", server, err)}
		}
		if !found {
			return []adoption.Finding{adoption.Found("dns", "muster's DNS at %s has no address for %s, but Consul's had one", server, name)}
		}
	}
	return nil
}
