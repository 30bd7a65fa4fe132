package state

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// A query that forgets to ask for its exclusions reads committed rows, and so shows an instance that is out.
func TestEveryQuerySeesTheExclusions(t *testing.T) {
	s := fullState(t)
	tagged := s.Snapshot().Instance("n1", "a")
	tagged.Tags = []string{"lost", "left"}
	tagged.Guard = &catalog.Guard{BrakePercent: 1}
	apply(t, s, &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: tagged})

	o := NewOverlay(s)
	o.Set([]Exclusion{{Node: "N1", ID: "a", Kind: Untagged, Tag: "lost"}, {Node: "n1", ID: "a", Kind: Failed}})
	lazy := o.Snapshot()
	whole := lazy.withAllExclusions()
	if got := whole.Instance("n1", "a").Tags; !slices.Equal(got, []string{"left"}) {
		t.Fatalf("the instance has the tags %q", got)
	}

	for name, query := range queries {
		if name == "TxnRows" {
			continue // it filters the rows that it is given
		}
		if got, want := query(lazy)[0], query(whole)[0]; !reflect.DeepEqual(got, want) {
			t.Errorf("%s misses the exclusions", name)
		}
	}
	if !reflect.DeepEqual(lazy.Census(), whole.Census()) {
		t.Error("the census misses the exclusions")
	}
}

// floodedOverlay has a service "flood" with an exclusion for each instance, and a service "quiet" with a single one.
func floodedOverlay(t testing.TB, instances int) (*State, *Overlay) {
	s := New()
	exclusions := []Exclusion{{Node: "n", ID: "quiet", Kind: Failed}}
	for n := range instances {
		c := instance("n", "10.0.0.1", fmt.Sprint("flood", n), "flood", &catalog.Check{ID: "disk", Status: catalog.Passing})
		c.Instance.Guard = &catalog.Guard{BrakePercent: 99}
		apply(t, s, c)
		exclusions = append(exclusions, Exclusion{Node: "n", ID: c.Instance.ID, Kind: NodeFailed})
	}

	quiet := instance("n", "10.0.0.1", "quiet", "quiet")
	quiet.Instance.Address = "10.0.0.2"
	apply(t, s, quiet)

	o := NewOverlay(s)
	o.Set(exclusions)
	return s, o
}

// askForQuiet makes a commit, and then the reads of DNS queries for the service and for its address.
func askForQuiet(t testing.TB, s *State, o *Overlay) {
	apply(t, s, &command.SetKey{Key: []byte("k"), Flags: s.Applied()})

	snap := o.Snapshot()
	snap.WatchBrake("quiet")
	snap.Transition("n", "quiet")
	byAddress := snap.EntriesOf(snap.InstancesAt(netip.MustParseAddr("10.0.0.2")))
	if snap.Entries("quiet")[0].Status().Healthy() || byAddress[0].Status().Healthy() {
		t.Fatal("the instance is not excluded")
	}
}

func TestAQueryDoesNotPayForTheExclusionsOfOtherServices(t *testing.T) {
	allocations := func(instances int) float64 {
		s, o := floodedOverlay(t, instances)
		return testing.AllocsPerRun(5, func() { askForQuiet(t, s, o) })
	}

	if few, many := allocations(1), allocations(500); many > 2*few {
		t.Errorf("a query allocates %.0f times beside one exclusion, and %.0f times beside 500", few, many)
	}
}

func TestAnExclusionFiresAllWatchesThatDNSTakes(t *testing.T) {
	s := watchedState(t)
	o := NewOverlay(s)
	before := o.Snapshot()
	_, guards := before.WatchBrake("a")
	watches := map[string]<-chan struct{}{"guards": guards, "checks": before.ChecksChanged("n", "a")}
	_, unknown := before.WatchEntries("unknown")

	o.Set([]Exclusion{{Node: "n", ID: "a", Kind: Failed}})

	for name, changed := range watches {
		if !moved(changed) {
			t.Errorf("the watch of the %s has not fired", name)
		}
	}
	if moved(unknown) {
		t.Error("cached answers for unknown services are void")
	}
}

func TestLostTagsDoNotMultiplyTheOthers(t *testing.T) {
	s := New()
	c := instance("n", "10.0.0.1", "a", "web")
	c.Instance.Tags = []string{"lost", "left"}
	apply(t, s, c)

	o := NewOverlay(s)
	o.Set([]Exclusion{{Node: "n", ID: "a", Kind: Untagged, Tag: "lost"}})

	if checks := o.Snapshot().ChecksOfInstance("n", "a"); len(checks) != 1 || checks[0].ServiceTags != nil {
		t.Errorf("the checks are %s, want one without tags", render(checks))
	}
}

func BenchmarkQueryBesideManyExclusions(b *testing.B) {
	s, o := floodedOverlay(b, 2000)
	for b.Loop() {
		askForQuiet(b, s, o)
	}
}
