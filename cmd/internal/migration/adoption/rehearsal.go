package adoption

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/local"
	"muster/cmd/internal/config"
	"muster/cmd/internal/migration/consuldata"
)

// Rehearsal is the outcome that an adoption would have.
type Rehearsal struct {
	Services, Checks int      // that the agent would have
	Losses           []string // what Consul's agent has or does, and this one would not
}

// Rehearse adopts into memory, and compares the result with the Consul agent that still runs. It writes no file,
// binds no port and runs no check.
func Rehearse(ctx context.Context, cfg *config.Config, consul *client.Client) (*Rehearsal, error) {
	if done, err := config.HasAdopted(cfg.DataDir); err != nil {
		return nil, err
	} else if done {
		return nil, fmt.Errorf("this agent has adopted before, and would adopt nothing: to adopt again, delete %s in %s", config.AdoptedFile, cfg.DataDir)
	}
	old, err := consuldata.ReadAgent(cfg.AdoptConsul)
	if err != nil {
		return nil, fmt.Errorf("the agent would not start: %w", err)
	}
	store, err := local.New(local.Config{
		Node:              func() catalog.Node { return catalog.Node{Name: cfg.NodeName} },
		ScriptsFromConfig: cfg.EnableScriptChecks || cfg.EnableLocalScriptChecks, ScriptsFromHTTP: cfg.EnableScriptChecks,
	})
	var leftOut []error
	if err == nil {
		_, err = store.LoadConfig(cfg.Services, cfg.Checks)
	}
	if err == nil {
		leftOut, err = store.TakeOver(old.Services, old.Checks)
	}
	if err != nil {
		return nil, fmt.Errorf("the agent would not start: %w", err)
	}
	r := &Rehearsal{Services: len(store.Instances()), Checks: len(store.Checks())}
	if _, loss := tokensToAdopt(cfg, old); loss != "" {
		r.lose("%s", loss)
	}
	for _, reason := range leftOut {
		r.lose("%v", reason)
	}
	probed := map[string]bool{}
	for _, def := range store.Definitions() {
		probed[def.ID] = true
	}
	for _, c := range store.Checks() {
		if !probed[c.ID] && !c.IsMaintenance() {
			r.lose("check %q would be critical: %s", c.ID, c.Output)
		}
	}
	if err := r.compare(ctx, cfg.NodeName, store, consul); err != nil {
		return r, fmt.Errorf("cannot compare with Consul's agent at %s. Set CONSUL_HTTP_ADDR, and CONSUL_HTTP_TOKEN to a token that reads its agent, node and services: %w", consul.Addr(), err)
	}
	return r, nil
}

func (r *Rehearsal) lose(format string, args ...any) {
	r.Losses = append(r.Losses, fmt.Sprintf(format, args...))
}

// compare finds what only the running agent knows: its name, and the services and checks of its config files.
func (r *Rehearsal) compare(ctx context.Context, node string, store *local.Store, consul *client.Client) error {
	answer, err := consul.Raw(ctx, "/v1/agent/self", nil, 1<<20)
	if err != nil {
		return err
	}
	var self struct {
		Config struct{ NodeName, MusterVersion string }
	}
	if err := json.Unmarshal(answer.Body, &self); err != nil {
		return err
	}
	if self.Config.MusterVersion != "" {
		return errors.New("an agent of muster answers there")
	}
	if !catalog.EqualFold(self.Config.NodeName, node) {
		r.lose("the node is called %q in Consul, and would be %q: set node_name", self.Config.NodeName, node)
	}
	services, err := consul.AgentServices(ctx, client.Query{})
	if err != nil {
		return err
	}
	checks, err := consul.AgentChecks(ctx, client.Query{})
	if err != nil {
		return err
	}
	for _, i := range store.Instances() {
		delete(services, i.ID)
	}
	for _, c := range store.Checks() {
		delete(checks, c.ID)
	}
	const missing = "%s %q would be missing: if it is in a config file of Consul, give muster that file"
	for _, id := range slices.Sorted(maps.Keys(services)) {
		r.lose(missing, "service", id)
	}
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		if _, named := services[checks[id].ServiceID]; !named {
			r.lose(missing, "check", id)
		}
	}
	if consul.ResultsHidden() {
		return errors.New("ACLs hide some of them")
	}
	return nil
}
