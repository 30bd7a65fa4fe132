package adoption

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/config"
)

// A host does not only offer services. Its programs also look up other services, read keys and hold locks, and an agent
// that has adopted every registration may still fail them. So a rehearsal asks both running agents what those programs
// ask, and reports each answer of muster's that is worse.

// Agents are the clients with which a rehearsal asks the agents of this host.
type Agents struct {
	Consul             *client.Client // with a token that may read the agent, its node, its services and its sessions
	ConsulWithoutToken *client.Client

	// These are nil if muster does not run yet. Muster needs a token that may list services, and may be nil by itself.
	Muster, MusterWithoutToken *client.Client
}

// Close closes the clients that are set.
func (a Agents) Close() {
	for _, c := range []*client.Client{a.Consul, a.ConsulWithoutToken, a.Muster, a.MusterWithoutToken} {
		if c != nil {
			c.Close()
		}
	}
}

// compareUses skips the questions for an agent that has no leader, because it could not answer them.
func (r *Rehearsal) compareUses(ctx context.Context, cfg *config.Config, node string, consul *consulSettings, agents Agents) error {
	consulAnswers := hasLeader(ctx, agents.Consul)
	if !consulAnswers || agents.MusterWithoutToken == nil || !hasLeader(ctx, agents.MusterWithoutToken) {
		agents.Muster = nil
		agents.MusterWithoutToken = nil
		r.Notes = append(r.Notes, "the two agents are not both running with a leader, so what they answer this host's programs is not compared")
	}

	r.warnIfUnanswered(AboutRequestsWithoutToken, r.compareWithoutToken(ctx, cfg, consul, agents))
	if consulAnswers {
		r.warnIfUnanswered("sessions", r.findSessions(ctx, agents.Consul, node, consul.ACLsEnabled))
	}
	if agents.MusterWithoutToken != nil {
		r.warnIfUnanswered("datacenters", r.compareDatacenters(ctx, agents, consul.Datacenter))
	}
	if agents.Muster != nil {
		r.warnIfUnanswered("catalog", r.compareCatalogs(ctx, agents, node))
	}
	return context.Cause(ctx)
}

// warnIfUnanswered turns a failed question into a finding that the operator can accept. An agent may refuse a question
// for good, for example because of http_config.block_endpoints, and its host must still be able to move.
func (r *Rehearsal) warnIfUnanswered(subject string, err error) {
	if err != nil {
		r.warn(subject, "cannot %v. Try again, or check that by hand", err)
	}
}

func hasLeader(ctx context.Context, agent *client.Client) bool {
	leader, err := agent.Leader(ctx)
	return err == nil && leader != ""
}

// findSessions reports every session of the node. muster has none of them, so a program would take its lock there, while
// Consul passes the same lock to another host.
func (r *Rehearsal) findSessions(ctx context.Context, consul *client.Client, node string, hasACLs bool) error {
	answer, err := consul.Raw(ctx, "/v1/session/node/"+node, nil, 16<<20)
	if err != nil {
		return fmt.Errorf("list the node's sessions in Consul: %w", err)
	}
	var sessions []struct{ ID, Name string }
	if err := json.Unmarshal(answer.Body, &sessions); err != nil {
		return fmt.Errorf("read the node's sessions in Consul: %w", err)
	}

	for _, s := range sessions {
		r.warn("sessions", "this node has the session %q (%.8s) in Consul, so a lock could end up with a holder in each cluster: "+
			"stop all programs that compete for that lock, and wait until the session has ended", s.Name, s.ID)
	}
	if hasACLs && len(sessions) == 0 {
		r.Notes = append(r.Notes, "Consul shows no session of this node, but it hides sessions from a token without session:read")
	}
	return nil
}

func (r *Rehearsal) compareDatacenters(ctx context.Context, agents Agents, own string) error {
	missing, err := MissingDatacenters(ctx, agents.Consul, agents.MusterWithoutToken, own)
	for _, name := range missing {
		r.warn("datacenter/"+name, "Consul knows the datacenter %s, but muster does not, so names there would not resolve: "+
			`follow "Several datacenters" in the migration guide`, name)
	}
	return err
}

// MissingDatacenters returns the datacenters that only Consul knows. It leaves out own, the one that is being compared.
func MissingDatacenters(ctx context.Context, consul, muster *client.Client, own string) ([]string, error) {
	inConsul, err := consul.Datacenters(ctx, client.Query{})
	if err != nil {
		return nil, fmt.Errorf("list Consul's datacenters: %w", err)
	}
	inMuster, err := muster.Datacenters(ctx, client.Query{})
	if err != nil {
		return nil, fmt.Errorf("list muster's datacenters: %w", err)
	}

	known := append(inMuster, own)
	slices.Sort(inConsul)
	return slices.DeleteFunc(inConsul, func(name string) bool {
		return slices.ContainsFunc(known, func(other string) bool { return catalog.EqualFold(name, other) })
	}), nil
}

// compareCatalogs reports a muster that has had neither the sync nor an import. One known service is enough, because
// services come and go, and the two tokens may show different ones.
func (r *Rehearsal) compareCatalogs(ctx context.Context, agents Agents, node string) error {
	elsewhere, err := r.servicesOfOtherHosts(ctx, agents, node)
	if err != nil || len(elsewhere) == 0 {
		return err
	}

	inMuster, err := agents.Muster.Services(ctx, client.Query{})
	if err != nil {
		return fmt.Errorf("list muster's services: %w", err)
	}
	for name := range inMuster {
		if slices.Contains(elsewhere, catalog.Fold(name)) {
			return nil
		}
	}

	if agents.Muster.ResultsHidden() {
		r.Notes = append(r.Notes, "muster shows none of the services on Consul's other hosts, but its token may not read all services. "+
			"Make sure that you have started the sync or run the import")
		return nil
	}

	r.warn("catalog", "muster knows none of the services on Consul's other hosts, such as %q, so this host could not resolve them, "+
		"and probably finds no keys either: start the sync or run the import first", elsewhere[0])
	return nil
}

// servicesOfOtherHosts returns the folded names of services that muster can only know from Consul's other hosts.
func (r *Rehearsal) servicesOfOtherHosts(ctx context.Context, agents Agents, node string) (names []string, err error) {
	all, err := agents.Consul.Services(ctx, client.Query{})
	if err != nil {
		return nil, fmt.Errorf("list Consul's services: %w", err)
	}
	hereInConsul := foldedNames(r.ConsulServices)
	hereInMuster := foldedNames(r.MusterServices)

	var alsoHere []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch folded := catalog.Fold(name); {
		case folded == catalog.ServersService, hereInMuster[folded]:
		case hereInConsul[folded]:
			alsoHere = append(alsoHere, name)
		default:
			names = append(names, folded)
		}
	}

	// A request for each service is needed only if all hosts run the same ones.
	for _, name := range alsoHere {
		if len(names) > 0 {
			break
		}

		nodes, err := agents.Consul.NodesOf(ctx, name, client.Query{})
		if err != nil {
			return nil, fmt.Errorf("list the nodes of %q in Consul: %w", name, err)
		}
		for _, n := range nodes {
			if !catalog.EqualFold(n.Node, node) {
				names = []string{catalog.Fold(name)}
			}
		}
	}
	return names, nil
}

func foldedNames(services map[string]api.AgentService) map[string]bool {
	names := map[string]bool{}
	for _, s := range services {
		names[catalog.Fold(s.Service)] = true
	}
	return names
}
