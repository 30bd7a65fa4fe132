// Command mutate plants small faults at random places of muster's core, and says which of them the tests miss.
// For each fault it runs the tests of the fault's package, and a search with the generated cluster test.
//
// Other mutation testers compile once per fault, which takes minutes here. This one compiles all faults into one build,
// and switches them on one at a time. It does not change the source tree.
//
// Usage, from the top of the tree: go run ./contrib/test/mutate [FLAG...] [PACKAGE-DIRECTORY...]
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"go/build"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"muster/contrib/test/mutate/planted"
)

const (
	switchImport = "muster/contrib/test/mutate/planted"
	simulation   = "cmd/internal/simulation"
	// candidates is the number of faults in the build for each that is tried. The cluster test reaches only a part.
	candidates = 8
	// grace is how long a search may run past its time before it counts as hung.
	grace = 3 * time.Minute
)

var core = []string{"catalog/state", "catalog/health", "catalog/local", "catalog/view", "consensus/leader", "dns", "dns/resolve"}

var (
	count      = flag.Int("n", 10, "how many faults to try")
	seed       = flag.Uint64("seed", 0, "chooses the faults and the clusters; 0 draws a seed")
	searchTime = flag.Duration("search", 2*time.Minute, "how long the cluster test searches for each fault")
	unitTests  = flag.Bool("unit", true, "also run the tests of the fault's package")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	packages := flag.Args()
	if len(packages) == 0 {
		packages = core
	}
	if err := run(ctx, packages); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, packages []string) error {
	if *count < 1 || *count*candidates > planted.Max {
		return fmt.Errorf("-n must be between 1 and %d", planted.Max/candidates)
	}
	if *seed == 0 {
		*seed = 1 + rand.Uint64N(1e9)
	}
	faults, err := choose(packages)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "mutate-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b := faultyBuild{dir: dir, tests: map[string]string{}}
	if err := b.writeOverlay(faults); err != nil {
		return err
	}
	fmt.Printf("seed %d: searching for %v without a fault, to see which places the cluster test reaches\n", *seed, *searchTime)
	reached, err := b.reached(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("it reaches %d of %d\n\n%-16s %-16s fault\n", len(reached), len(faults), "cluster test", "package's tests")

	var tried, byCluster, byAny int
	for number, f := range faults {
		if !reached[number] || tried == *count {
			continue
		}
		cluster, err := b.search(ctx, number)
		if err != nil {
			return err
		}
		var unit outcome
		if *unitTests {
			if unit, err = b.unit(ctx, filepath.Dir(f.file), number); err != nil {
				return err
			}
		}
		fmt.Printf("%-16v %-16v %v\n", cluster, unit, f)
		tried++
		if cluster.failed {
			byCluster++
		}
		if cluster.failed || unit.failed {
			byAny++
		}
	}
	fmt.Printf("\n%d faults: the cluster test finds %d, and all tests miss %d\n", tried, byCluster, tried-byAny)
	return nil
}

// choose draws faults from the source files of packages.
func choose(packages []string) ([]fault, error) {
	var all []fault
	for _, dir := range packages {
		p, err := build.ImportDir(dir, 0)
		if err != nil {
			return nil, err
		}
		for _, name := range p.GoFiles {
			name = filepath.Join(dir, name)
			source, err := os.ReadFile(name)
			if err != nil {
				return nil, err
			}
			found, err := findFaults(name, source)
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
	}
	rand.New(rand.NewPCG(*seed, 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(len(all), *count*candidates)], nil
}

// An outcome is the result of one run of a test.
type outcome struct {
	took   time.Duration // zero if the test did not run
	failed bool
	output string
}

func (o outcome) String() string {
	switch {
	case o.failed:
		return fmt.Sprint("found in ", o.took.Round(time.Second))
	case o.took > 0:
		return "MISSED"
	}
	return "-"
}

// A faultyBuild compiles and runs tests that contain all chosen faults.
type faultyBuild struct {
	dir   string
	tests map[string]string // the test binary of each package directory
}

// noFault runs a test with all faults off.
const noFault = -1

func (b faultyBuild) overlay() string { return filepath.Join(b.dir, "overlay.json") }

// writeOverlay writes the changed source files, and the list that makes the compiler read them.
func (b faultyBuild) writeOverlay(faults []fault) error {
	replace := map[string]string{}
	for number, f := range faults {
		if replace[f.file] != "" {
			continue
		}
		source, err := os.ReadFile(f.file)
		if err != nil {
			return err
		}
		replace[f.file] = filepath.Join(b.dir, fmt.Sprint(number, ".go"))
		if err := os.WriteFile(replace[f.file], plant(f.file, source, faults), 0o600); err != nil {
			return err
		}
	}
	list, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return err
	}
	return os.WriteFile(b.overlay(), list, 0o600)
}

var reachedLine = regexp.MustCompile(`\n` + planted.Reached + `(\d+)\n`)

// reached returns the faults that the search passes. The search must succeed without a fault.
func (b faultyBuild) reached(ctx context.Context) (map[int]bool, error) {
	o, err := b.search(ctx, noFault)
	if err != nil {
		return nil, err
	}
	if o.failed {
		return nil, o.unexpected(simulation)
	}
	reached := map[int]bool{}
	for _, line := range reachedLine.FindAllStringSubmatch(o.output, -1) {
		number, _ := strconv.Atoi(line[1]) // the pattern has only digits
		reached[number] = true
	}
	return reached, nil
}

func (o outcome) unexpected(pkg string) error {
	return fmt.Errorf("%s fails without a fault:\n%s", pkg, reachedLine.ReplaceAllString(o.output, ""))
}

func (b faultyBuild) search(ctx context.Context, fault int) (outcome, error) {
	return b.test(ctx, simulation, fault, *searchTime+grace,
		"-test.run=^TestSearch$", "-test.cpu=1", "-shrink=0", fmt.Sprint("-seed=", *seed), fmt.Sprint("-search=", *searchTime))
}

// unit runs a package's tests. Before their first use, they must pass without a fault.
func (b faultyBuild) unit(ctx context.Context, pkg string, fault int) (outcome, error) {
	if b.tests[pkg] == "" {
		o, err := b.test(ctx, pkg, noFault, grace)
		if err != nil {
			return o, err
		}
		if o.failed {
			return o, o.unexpected(pkg)
		}
	}
	return b.test(ctx, pkg, fault, grace, "-test.failfast")
}

// test runs a package's test binary, and compiles it first if necessary. A test that hangs has failed.
func (b faultyBuild) test(ctx context.Context, pkg string, fault int, timeout time.Duration, flags ...string) (outcome, error) {
	if b.tests[pkg] == "" {
		binary := filepath.Join(b.dir, strings.ReplaceAll(pkg, "/", "-")+".test")
		compile := exec.CommandContext(ctx, "go", "test", "-c", "-tags=full", "-vet=off",
			"-overlay", b.overlay(), "-o", binary, "./"+pkg)
		if out, err := compile.CombinedOutput(); err != nil {
			return outcome{}, fmt.Errorf("compile %s: %w\n%s", pkg, err, out)
		}
		b.tests[pkg] = binary
	}
	test := exec.CommandContext(ctx, b.tests[pkg], append(flags, fmt.Sprint("-test.timeout=", timeout))...)
	test.Dir = pkg
	// A property test would save its failing input in the source tree.
	test.Env = append(os.Environ(), fmt.Sprint(planted.Variable, "=", fault), "RAPID_NOFAILFILE=1")
	began := time.Now()
	out, err := test.CombinedOutput()
	if test.ProcessState == nil {
		return outcome{}, fmt.Errorf("run the tests of %s: %w", pkg, err)
	}
	return outcome{time.Since(began), err != nil, string(out)}, ctx.Err()
}
