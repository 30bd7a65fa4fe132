package answers

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"muster/dns/internal/wire"
)

func TestAFullTableKeepsWhatIsAskedFor(t *testing.T) {
	const room = 100
	table := Table{MaxBytes: room}
	rng := rand.NewPCG(1, 2)
	store := func(batch uint64) Slot {
		data := fmt.Appendf(make([]byte, wire.HeaderSize), "%06d", batch)
		s := Slot{Hash: rng.Uint64(), Used: batch, Response: &Response{data: data, name: 4, Size: 1}}
		table.Store(s, rng)
		return s
	}

	popular := store(0)
	for batch := uint64(1); batch < 20*room; batch++ {
		newest := store(batch)
		hit := table.Find(popular.Hash, popular.Key())
		if hit == nil || table.Find(newest.Hash, newest.Key()) == nil {
			t.Fatalf("the popular or the newest response is gone after %d others", batch)
		}
		hit.Used = batch
	}

	if responses, _, _ := table.Usage(); responses != room {
		t.Errorf("%d responses are kept, want %d", responses, room)
	}
}
