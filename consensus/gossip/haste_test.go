package gossip

import (
	"fmt"
	"testing"
)

// sample picks each live peer equally often, and none twice in one call.
func TestSample(t *testing.T) {
	b := newMemberTable("me", retention{}, nil, nil)
	b.byName["me"] = &entry{Member: Member{Name: "me"}, alive: true}
	b.byName["dead"] = &entry{Member: Member{Name: "dead"}}
	b.byName["remembered"] = &entry{Member: Member{Name: "remembered", Remembered: true}, alive: true}
	for i := range 10 {
		name := fmt.Sprint("n", i)
		b.byName[name] = &entry{Member: Member{Name: name}, alive: true}
	}
	const draws = 10_000
	times := map[string]int{}
	for range draws {
		chosen, of := b.sample(3)
		if of != 10 || len(chosen) != 3 || chosen[0].Name == chosen[1].Name || chosen[1].Name == chosen[2].Name || chosen[0].Name == chosen[2].Name {
			t.Fatalf("chosen of %d: %v", of, chosen)
		}
		for _, m := range chosen {
			times[m.Name]++
		}
	}
	for name, n := range times {
		if n < draws*3/10*8/10 || n > draws*3/10*12/10 {
			t.Errorf("%s was chosen %d times of %d", name, n, draws)
		}
	}
	if len(times) != 10 {
		t.Errorf("chosen were %v", times)
	}
	if all, of := b.sample(20); len(all) != 10 || of != 10 {
		t.Errorf("%d of %d chosen, want all", len(all), of)
	}
}
