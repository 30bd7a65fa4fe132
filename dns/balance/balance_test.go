package balance

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"muster/catalog"
)

// chiSquared returns the chi-squared statistic of counts.
func chiSquared(counts []int, expected []float64) float64 {
	x := 0.0
	for i, n := range counts {
		d := float64(n) - expected[i]
		x += d * d / expected[i]
	}
	return x
}

// makeShares returns the shares of n instances, with weight 1 if even is set and 1 to 3 otherwise.
func makeShares(n int, even bool) []Share {
	out := make([]Share, n)
	for i := range out {
		out[i] = Share{Weight: 1, Instance: &catalog.Instance{Node: "n", ID: fmt.Sprint("web-", i)}}
		if !even {
			out[i].Weight += i % 3
		}
	}
	return out
}

// TestSelectionIsStable checks that a seed always selects the same records, in varying order, whether a count or the
// message size limits them. Different seeds select different records.
func TestSelectionIsStable(t *testing.T) {
	rng := rand.New(rand.NewPCG(9, 9))
	for _, even := range []bool{true, false} {
		set := makeShares(60, even)
		for _, k := range []int{2, 5, 30} {
			choices := map[string]bool{}
			for client := range 20 {
				seed := Seed(scramble(uint64(client + 1)))
				want := Choose(rng, set, k, seed, true)
				if whole := Choose(rng, set, 60, seed, true)[:k]; even && k >= minArc && !slices.Equal(whole, want) {
					t.Errorf("%d of 60: %v, cut later %v", k, want, whole)
				}
				slices.Sort(want)
				orders := map[string]bool{}
				for range 20 {
					got := Choose(rng, set, k, seed, false)
					orders[fmt.Sprint(got)] = true
					if slices.Sort(got); !slices.Equal(got, want) {
						t.Fatalf("%d of 60, weights even %t: %v, then %v", k, even, want, got)
					}
				}
				if len(orders) == 1 {
					t.Errorf("%d of 60, weights even %t: one order", k, even)
				}
				choices[fmt.Sprint(want)] = true
			}
			if len(choices) < 10 {
				t.Errorf("%d of 60, weights even %t: %d choices of 20 clients", k, even, len(choices))
			}
		}
	}
}

// TestSelectionSurvivesChange checks that adding or removing an instance changes at most two records.
func TestSelectionSurvivesChange(t *testing.T) {
	rng := rand.New(rand.NewPCG(9, 9))
	for _, n := range []int{40, 60, 200} {
		for _, k := range []int{2, 5, 30} {
			for client := range 50 {
				seed, set := Seed(scramble(uint64(client+1))), makeShares(n, true)
				ids := func(set []Share) map[string]bool {
					out := map[string]bool{}
					for _, i := range Choose(rng, set, k, seed, false) {
						out[set[i].Instance.ID] = true
					}
					return out
				}
				before := ids(set)
				after := ids(slices.Delete(slices.Clone(set), client%n, client%n+1))
				lost := 0
				for id := range before {
					if !after[id] {
						lost++
					}
				}
				if lost > 2 {
					t.Errorf("%d of %d: %d changed with one instance", k, n, lost)
				}
			}
		}
	}
}

// TestOneOfMany checks that a limit of one record makes a new selection each time.
func TestOneOfMany(t *testing.T) {
	rng, seen := rand.New(rand.NewPCG(9, 9)), map[int]bool{}
	for range 200 {
		seen[Choose(rng, makeShares(5, true), 1, 7, false)[0]] = true
	}
	if len(seen) != 5 {
		t.Errorf("one client got %v", seen)
	}
}

// TestClientSeed checks that seeds last, and that clients change them at different times.
func TestClientSeed(t *testing.T) {
	ends := map[int64]bool{}
	for i := range 50 {
		client := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
		changes, last := 0, ClientSeed(client, 1_700_000_000)
		for s := range int64(seedLifetime) {
			if now := ClientSeed(client, 1_700_000_001+s); now != last {
				changes, last = changes+1, now
				ends[s] = true
			}
		}
		if changes != 1 {
			t.Errorf("%s: %d changes in %d s", client, changes, seedLifetime)
		}
	}
	if len(ends) < 40 {
		t.Errorf("the selections of 50 clients expire at only %d distinct times", len(ends))
	}
}

// TestChoose draws every number of records, with a fixed seed.
func TestChoose(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	set := []Share{{Priority: 10, Weight: 5}, {Priority: 1, Weight: 0}, {Priority: 10, Weight: 0}, {Priority: 2, Weight: 7}, {Priority: 1, Weight: 3}, {Priority: 65535, Weight: 9}}
	classes := []int{1, 1, 2, 10, 10, 65535}
	for range 200 {
		for k := range len(set) + 2 {
			got := Choose(rng, set, k, 0, k%2 == 0)
			var priorities []int
			seen := map[int]bool{}
			for _, i := range got {
				priorities = append(priorities, set[i].Priority)
				seen[i] = true
			}
			if want := classes[:min(k, len(set))]; !slices.Equal(priorities, want) || len(seen) != len(want) {
				t.Fatalf("%d of them: %v with priorities %v, want %v", k, got, priorities, want)
			}
			if k == 1 && got[0] != 4 {
				t.Fatalf("drew %v: weight 0 comes last within a priority", got)
			}
			if k == 4 && got[3] != 0 {
				t.Fatalf("drew %v: weight 0 comes last where the cut falls", got)
			}
		}
	}
	if got := Choose(rng, nil, 3, 0, false); len(got) != 0 {
		t.Errorf("drew %v of nothing", got)
	}
}

// TestChooseIsFair checks that weights decide where the limit falls, and that a complete priority group is shuffled
// uniformly. The bounds are the 99.9 % points of chi-squared for 2 degrees of freedom.
func TestChooseIsFair(t *testing.T) {
	const draws = 30000
	rng := rand.New(rand.NewPCG(7, 8))
	set := []Share{{Priority: 5, Weight: 8}, {Priority: 1, Weight: 1}, {Priority: 5, Weight: 3}, {Priority: 1, Weight: 100}, {Priority: 5, Weight: 1}, {Priority: 1, Weight: 10}}
	first, cut := make([]int, 3), make([]int, 3)
	for range draws {
		got := Choose(rng, set, 4, 0, false)
		first[(got[0]-1)/2]++
		cut[got[3]/2]++
	}
	if x := chiSquared(first, []float64{draws / 3.0, draws / 3.0, draws / 3.0}); x > 13.8 {
		t.Errorf("first places %v, chi-squared %.1f", first, x)
	}
	if x := chiSquared(cut, []float64{draws * 8 / 12., draws * 3 / 12., draws * 1 / 12.}); x > 13.8 {
		t.Errorf("last places %v, chi-squared %.1f", cut, x)
	}
}

func TestMerge(t *testing.T) {
	for _, c := range [][3]Share{
		{{Priority: 1, Weight: 5}, {Priority: 1, Weight: 3}, {Priority: 1, Weight: 8}},
		{{Priority: 1, Weight: 5}, {Priority: 2, Weight: 9}, {Priority: 1, Weight: 5}},
		{{Priority: 2, Weight: 9}, {Priority: 1, Weight: 5}, {Priority: 1, Weight: 5}},
	} {
		if got := c[0].Merge(c[1]); got != c[2] {
			t.Errorf("%v and %v make %v, want %v", c[0], c[1], got, c[2])
		}
	}
}

// TestPickAllocatesNothing picks from one plan repeatedly, as the cache does. With less space, a message must hold a
// prefix of the client's selection.
func TestPickAllocatesNothing(t *testing.T) {
	sizes := make([]uint32, 61)
	for i := range sizes {
		sizes[i] = uint32(i * 10)
	}
	for _, even := range []bool{true, false} {
		for _, keep := range []int{3, 30} {
			plan, order := NewPlan(makeShares(60, even), keep)
			if plan.Even(60) != (even && keep >= minArc) || plan.Weighted() == even || len(order) != 60 {
				t.Errorf("%d of 60, weights even %t: %+v", keep, even, plan)
			}
			p := Picker{Rand: rand.NewPCG(1, 2)}
			whole := slices.Clone(p.Pick(&plan, keep, 7, nil, 0))
			n := testing.AllocsPerRun(100, func() {
				if got := p.Pick(&plan, keep, 7, sizes, 25); len(got) != 2 || !slices.Contains(whole, got[0]) || !slices.Contains(whole, got[1]) {
					t.Errorf("%d of 60, weights even %t: %v with space for two of %v", keep, even, got, whole)
				}
			})
			if n != 0 {
				t.Errorf("%d of 60, weights even %t: %v allocations", keep, even, n)
			}
		}
	}
}
