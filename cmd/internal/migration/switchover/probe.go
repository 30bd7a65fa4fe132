package switchover

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/cmd/internal/config"
	"muster/cmd/internal/migration/adoption"
	"muster/cmd/internal/migration/consuldata"
	"muster/metrics"
	"muster/probes"
)

// trialLimit is how long a trial waits for its slowest check.
const trialLimit = 2 * time.Minute

// trial asks for one probe of each of some checks.
type trial struct {
	Added  []file   // config files that the agent will have after the move
	Checks []string // IDs
}

// result is the outcome of a check's first probe.
type result struct {
	Status   catalog.Status // empty if the probe was inconclusive, or did not end
	Output   string
	IsScript bool
}

func (r result) remedy() string {
	if !r.IsScript {
		return ""
	}
	return ": the script runs as muster's user, without sudo and with a read-only file system. Change it, or give " +
		musterUnit + " the access that it needs"
}

// Probe is the part of [Switch.Plan] that runs in the sandbox. It reads a trial, and prints the results. It loads the
// configuration as the agent would, so it also finds the files that only the sandbox hides.
func (s *Switch) Probe(ctx context.Context, input io.Reader) error {
	var t trial
	if err := json.NewDecoder(input).Decode(&t); err != nil {
		return fmt.Errorf("read the trial: %w", err)
	}

	flags := s.agentFlags()
	cfg, err := flags.Load(adding(config.ReadFiles(flags.Paths), t.Added))
	if err != nil {
		return err
	}
	old, err := consuldata.ReadAgent(cfg.AdoptConsul)
	if err != nil {
		return err
	}
	store, _, err := adoption.InMemory(&cfg, old) // the plan has reported what is left out
	if err != nil {
		return err
	}

	// The others get their status from a program, or from the catalog.
	checks := slices.DeleteFunc(store.Definitions(), func(def catalog.CheckDefinition) bool {
		_, isWanted := slices.BinarySearch(t.Checks, def.ID)
		return !isWanted || def.Kind() == catalog.KindTTL || def.Kind() == catalog.KindAlias
	})
	return json.NewEncoder(s.Out).Encode(probeOnce(ctx, cfg.NodeName, checks))
}

// probeOnce returns the first result of each check, before any threshold.
func probeOnce(ctx context.Context, node string, checks []catalog.CheckDefinition) map[string]result {
	var mu sync.Mutex
	results := map[string]result{}
	first := make(chan string, len(checks))
	keep := func(id string, r result) {
		mu.Lock()
		defer mu.Unlock()
		if _, known := results[id]; !known {
			results[id] = r
			first <- id
		}
	}

	runner := probes.New(probes.Config{
		Report: func(id string, r health.Result) error {
			if r.Probe.Result != "" {
				keep(id, result{Status: r.Probe.Result, Output: r.Output})
			}
			return nil
		},
		ReportInconclusive: func(id, reason string) { keep(id, result{Output: reason}) },
		State:              state.New(), Node: node,
		Logger: slog.New(slog.DiscardHandler), Metrics: metrics.New(metrics.Build{}).Checks,
	})
	runner.Reconcile(checks, nil)

	ctx, cancel := context.WithTimeout(ctx, trialLimit)
	defer cancel()
	for range checks {
		select {
		case id := <-first:
			runner.Change(nil, nil, []string{id}) // a script should not run again while a slow check is awaited
		case <-ctx.Done():
		}
	}
	runner.Close()

	for _, def := range checks {
		r, known := results[def.ID]
		if !known {
			r.Output = fmt.Sprintf("the probe has not ended after %v", trialLimit)
		}
		r.IsScript = def.Kind() == catalog.KindScript
		results[def.ID] = r
	}
	return results
}
