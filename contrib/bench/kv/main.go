//go:build linux

// Kv measures the requests of programs at their client agent, in several running clusters. kv.sh starts it.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"text/tabwriter"
	"time"
)

func main() {
	seconds := flag.Float64("seconds", 0.6, "for each row, cluster and round")
	rounds := flag.Int("rounds", 3, "each has another leader")
	pattern := flag.String("rows", "", "a regular expression for the names of rows")
	flag.Parse()
	if err := run(flag.Args(), *pattern, *rounds, time.Duration(*seconds*float64(time.Second))); err != nil {
		fmt.Fprintln(os.Stderr, "kv:", err)
		os.Exit(1)
	}
}

// turns is how often the clusters alternate within one row and round.
const turns = 3

// run measures clusters, each of which is described in JSON.
func run(descriptions []string, pattern string, rounds int, each time.Duration) error {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	rows := slices.DeleteFunc(allRows(), func(r row) bool { return !selected.MatchString(r.name) })
	var clusters []*cluster
	for _, text := range descriptions {
		c := newCluster()
		if err := json.Unmarshal([]byte(text), c); err != nil {
			return err
		}
		if err := c.fill(); err != nil {
			return err
		}
		clusters = append(clusters, c)
	}
	all := results{}
	for round := range rounds {
		for _, c := range clusters {
			if err := c.lead(round); err != nil {
				fmt.Printf("%s keeps its leader in round %d: %v\n", c.Program, round+1, err)
			}
		}
		time.Sleep(2 * time.Second) // clients learn of the leader
		for _, r := range rows {
			if err := all.addRound(r, clusters, each); err != nil {
				return err
			}
		}
	}
	return all.print(rows)
}

// results has the cost in each round.
type results map[cell][]cost

type cell struct{ row, setup, program string }

// addRound measures a row in all clusters, and keeps the median turn of each.
func (all results) addRound(r row, clusters []*cluster, each time.Duration) error {
	round := results{}
	for _, c := range slices.Repeat(clusters, turns) {
		got, err := r.measure(c, each/turns)
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		at := cell{r.name, c.Setup, c.Program}
		round[at] = append(round[at], got)
	}
	for at, costs := range round {
		slices.SortFunc(costs, func(a, b cost) int { return int(a.wall - b.wall) })
		all[at] = append(all[at], costs[turns/2])
	}
	return nil
}

// mean returns the mean of the rounds, or zero.
func (all results) mean(row, setup, program string) (mean cost) {
	costs := all[cell{row, setup, program}]
	for _, c := range costs {
		mean.wall += c.wall / time.Duration(len(costs))
		mean.cpu += c.cpu / time.Duration(len(costs))
	}
	return mean
}

func (all results) print(rows []row) error {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	for _, setup := range []string{"open", "enrolled"} {
		fmt.Fprintf(w, "\n%s: ms (CPU ms of all agents)\tmuster\tlast release\tConsul\tx open\tx last release\tx Consul\twanted\n", setup)
		for _, r := range rows {
			ours, open := all.mean(r.name, setup, "muster"), all.mean(r.name, "open", "muster")
			released, consul := all.mean(r.name, setup, "released"), all.mean(r.name, setup, "consul")
			fmt.Fprintf(w, "%s\t%v\t%v\t%v\t%s\t%s\t%s\t%v\n",
				r.name, ours, released, consul, ours.ratio(open), ours.ratio(released), ours.ratio(consul), r.wanted)
		}
	}
	return w.Flush()
}

// cost is the mean for one step of a row.
type cost struct{ wall, cpu time.Duration }

func (c cost) String() string {
	if c.wall == 0 {
		return "-"
	}
	return fmt.Sprintf("%.3f (%.3f)", c.wall.Seconds()*1000, c.cpu.Seconds()*1000)
}

func (c cost) ratio(to cost) string {
	if to.wall == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", c.wall.Seconds()/to.wall.Seconds())
}
