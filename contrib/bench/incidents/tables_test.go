package incidents

import (
	"flag"
	"fmt"
	"io"
	"testing"
	"text/tabwriter"
)

var (
	tableSize = flag.Uint64("incidents", 1, "how many incidents TestTables plays for each row")
	tableSeed = flag.Uint64("seed", 1000, "the seed of the first one")
)

// columns are the policies of the tables. The first and the last are the bounds of the others.
var columns = []struct {
	name   string
	policy Policy
}{
	{"no check", NoCheck},
	{"Consul at 10 s", Consul},
	{"HAProxy", HAProxy},
	{"muster", Muster{}.Play},
	{"an oracle", Oracle},
}

// TestTables prints what callers lose in each family, and the figure of each goal.
func TestTables(t *testing.T) {
	takesSeconds(t)

	out := tabwriter.NewWriter(t.Output(), 0, 0, 2, ' ', 0)
	defer out.Flush()

	for _, load := range Loads {
		all := printFamilies(t, out, load)
		if unchecked, oracle := all[0], all[len(all)-1]; oracle >= unchecked {
			t.Errorf("%s lose %.2f %% with an oracle, and %.2f %% without a check", load.Name, oracle, unchecked)
		}
	}

	fmt.Fprintln(out, "goal\tmuster\tat most")
	for _, g := range goals {
		current := g.mean(t, *tableSeed, *tableSize, Muster{}.Play)
		printRow(out, g.name, current, g.atMost)
	}
}

// printFamilies prints the table of a load, and returns the mean of each column.
func printFamilies(t *testing.T, out io.Writer, load Load) []float64 {
	var policies []Policy
	fmt.Fprintf(out, "%s: percent lost", load.Name)
	for _, c := range columns {
		fmt.Fprintf(out, "\t%s", c.name)
		policies = append(policies, c.policy)
	}
	fmt.Fprintln(out)

	all := make([]float64, len(columns))
	for _, family := range Families {
		losses := meanLosses(t, family, load, *tableSeed, *tableSize, policies...)
		printRow(out, family.Name, losses...)
		for n, loss := range losses {
			all[n] += loss / float64(len(Families))
		}
	}

	printRow(out, "all families", all...)
	fmt.Fprintln(out)
	return all
}

func printRow(out io.Writer, name string, figures ...float64) {
	fmt.Fprint(out, name)
	for _, figure := range figures {
		fmt.Fprintf(out, "\t%.2f", figure)
	}
	fmt.Fprintln(out)
}
