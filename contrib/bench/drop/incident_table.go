//go:build linux

package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// incidentTable is the result of the part "incidents".
type incidentTable struct {
	Columns []string       `json:"columns"`
	Rows    []incidentRow  `json:"rows"`
	Losses  map[string]int `json:"losses"` // of all copies, by "incident: column: cause"
}

// incidentRow is one figure of one variant of an incident.
type incidentRow struct {
	Incident string               `json:"incident"`
	Figure   string               `json:"figure"`
	Values   map[string][]float64 `json:"values"` // by column, one for each copy
}

// tabulate collects the results of episodes. Rows and columns have the order in which they first appear.
func tabulate(episodes []*episode) *incidentTable {
	t := &incidentTable{Losses: map[string]int{}}
	for _, e := range episodes {
		if !slices.Contains(t.Columns, e.column) {
			t.Columns = append(t.Columns, e.column)
		}

		title := e.title
		if e.variant.name != "" {
			title += ", with " + e.variant.name
		}

		for _, cause := range e.losses {
			t.Losses[title+": "+e.column+": "+cause]++
		}

		for i, g := range e.gauges {
			figure := g.label
			if g == lostRequests {
				figure += fmt.Sprintf(" of %d", e.requests())
			}

			values := t.row(title, figure).Values
			values[e.column] = append(values[e.column], e.results[i])
		}
	}
	return t
}

// row finds or adds a row.
func (t *incidentTable) row(title, figure string) incidentRow {
	for _, r := range t.Rows {
		if r.Incident == title && r.Figure == figure {
			return r
		}
	}

	r := incidentRow{Incident: title, Figure: figure, Values: map[string][]float64{}}
	t.Rows = append(t.Rows, r)
	return r
}

func (t *incidentTable) print(out io.Writer) {
	fmt.Fprint(out, "muster and HAProxy with their default checks, Consul at 10 s: mean (range) of the copies\n\n")
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)

	fmt.Fprintf(w, "incident\tfigure\t%s", strings.Join(t.Columns, "\t"))
	for _, r := range t.Rows {
		fmt.Fprintf(w, "\n%s\t%s", r.Incident, r.Figure)
		for _, column := range t.Columns {
			fmt.Fprintf(w, "\t%s", meanAndRange(r.Values[column]))
		}
	}

	fmt.Fprint(w, "\n\n")
	w.Flush()
}

func meanAndRange(values []float64) string {
	if len(values) == 0 {
		return "-"
	}

	least := slices.Min(values)
	most := slices.Max(values)
	if least == most {
		return rounded(least)
	}

	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return fmt.Sprintf("%s (%s-%s)", rounded(sum/float64(len(values))), rounded(least), rounded(most))
}

// rounded formats a number with at most one decimal.
func rounded(v float64) string { return strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0") }
