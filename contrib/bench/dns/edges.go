//go:build linux

package main

// This file runs the trials that need more than one repeated query. Each gets a new estate, for this tree and for the last
// release.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"text/tabwriter"
)

// edge is a trial.
type edge struct {
	name string
	run  func(*estate, context.Context) ([]figure, error)
}

// figure is one result of a trial.
type figure struct {
	Edge    string  `json:"edge"`
	Program string  `json:"program"`
	About   string  `json:"about"`
	Value   float64 `json:"value"`
}

var edges = []edge{
	{"flood", (*estate).floodMisses},
	{"change", (*estate).missAfterChange},
	{"flapping", (*estate).flapWithoutServers},
	{"lone", (*estate).loneQueries},
	{"memory", (*estate).inventForMemory},
}

// runEdges runs the chosen trials and prints their figures. It goes on after a failed one.
func (m *matrix) runEdges(ctx context.Context) error {
	if len(m.trials) == 0 {
		return nil
	}

	programs := []state{{name: "muster"}}
	if m.release != "" {
		programs = append(programs, state{name: "release", released: true})
	}

	var failures []error
	var lines []string
	values := map[[2]string]string{} // by line and program
	for _, trial := range m.trials {
		for _, program := range programs {
			found, err := m.runEdge(ctx, trial, program)
			if err != nil {
				failures = append(failures, fmt.Errorf("%s, %s: %w", trial.name, program.name, err))
			}

			for _, f := range found {
				f.Edge = trial.name
				f.Program = program.name
				failures = append(failures, m.record(f))

				line := f.Edge + "\t" + f.About
				if !program.released {
					lines = append(lines, line)
				}
				values[[2]string{line, program.name}] = fmt.Sprintf("%.2f", f.Value)
			}
		}
	}

	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(out, "\n\t\tmuster\trelease")
	for _, line := range lines {
		fmt.Fprintf(out, "%s\t%s\t%s\n", line, values[[2]string{line, "muster"}], values[[2]string{line, "release"}])
	}
	return errors.Join(append(failures, out.Flush())...)
}

func (m *matrix) runEdge(ctx context.Context, trial edge, program state) (found []figure, err error) {
	fmt.Fprintf(os.Stderr, "%s: %s\n", trial.name, program.name)
	program.name += "-" + trial.name
	e := m.newEstate(program)
	defer func() { err = errors.Join(err, e.stop()) }()

	if err := e.start(ctx); err != nil {
		return nil, err
	}
	return trial.run(e, ctx)
}

// plainCost returns the CPU time of a plain query at the calm client, in microseconds.
func (m *matrix) plainCost(ctx context.Context) (float64, error) {
	plain, err := m.measureCell(ctx, m.calm.target(), rows[0], max(m.rounds, 3))
	return plain.CPU, err
}
