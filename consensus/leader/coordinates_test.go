package leader

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// distant returns a coordinate that is ms milliseconds from the origin.
func distant(ms float64) gossip.Coordinate {
	return gossip.Coordinate{Vec: []float64{ms / 1000, 0, 0, 0, 0, 0, 0, 0}, Height: 0.001, Error: 0.2}
}

// positions holds member coordinates that a test changes concurrently.
type positions struct {
	mu sync.Mutex
	at map[string]gossip.Coordinate
}

func (p *positions) move(name string, to gossip.Coordinate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at[name] = to
}

func (p *positions) all() map[string]gossip.Coordinate {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.at)
}

// newCoordinateSync returns a coordinateSync for a catalog with nodes n0000, n0001, ...
func newCoordinateSync(t *testing.T, nodes int) (*coordinateSync, *fakeLog, *positions) {
	raft := &fakeLog{state: state.New()}
	at := &positions{at: map[string]gossip.Coordinate{}}
	for i := range nodes {
		name := fmt.Sprintf("n%04d", i)
		if _, err := raft.Apply(t.Context(), &command.Register{Node: catalog.Node{Name: name, Address: "10.0.0.1"}}); err != nil {
			t.Fatal(err)
		}
		at.move(name, distant(float64(i)))
	}
	return &coordinateSync{
		applier: raft, snapshot: raft.state.Snapshot, log: slog.New(slog.DiscardHandler),
		coordinates: at.all,
	}, raft, at
}

// Coordinates reach the catalog within half a minute, and are rewritten only when a member moves.
func TestCoordinateSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, raft, at := newCoordinateSync(t, 3)
		at.move("stranger", distant(1))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); s.run(ctx) }()
		defer func() { cancel(); <-done }()
		written := raft.state.Applied()
		after := func(d time.Duration, commands uint64, rows int, first float64) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			all, _ := raft.state.Snapshot().Coordinates()
			if got := raft.state.Applied() - written; got != commands || len(all) != rows {
				t.Fatalf("%d commands and %d rows, want %d and %d", got, len(all), commands, rows)
			}
			if rows > 0 && all[0].Coord.Vec[0] != first/1000 {
				t.Fatalf("n0000 is at %v, want %v ms", all[0].Coord.Vec, first)
			}
		}
		after(coordinateInterval-time.Second, 0, 0, 0)
		after(coordinateJitter+time.Second, 1, 3, 0)
		after(10*coordinateInterval, 1, 3, 0)
		at.move("n0000", distant(0.05)) // too little to be committed
		after(2*coordinateInterval, 1, 3, 0)
		at.move("n0000", distant(5))
		after(2*coordinateInterval, 2, 3, 5)
		fresh := distant(0)
		fresh.Error = initialError
		at.move("n0000", fresh) // the agent has restarted
		after(2*coordinateInterval, 2, 3, 5)
		at.move("n0000", distant(9))
		raft.setDown(true)
		after(2*coordinateInterval, 2, 3, 5)
		raft.setDown(false)
		after(2*coordinateInterval, 3, 3, 9)
	})
}

// One pass commits a limited number of coordinates, and every node gets its turn.
func TestCoordinateSyncTakesTurns(t *testing.T) {
	const nodes = 2*maxCoordinates + 100
	s, raft, at := newCoordinateSync(t, nodes)
	for pass := range 3 {
		for name, c := range at.all() { // all move between two passes
			at.move(name, distant(c.Vec[0]*1000+100))
		}
		moved := s.moved(raft.state.Snapshot(), at.all())
		if len(moved) != maxCoordinates {
			t.Fatalf("pass %d: %d rows", pass, len(moved))
		}
		if err := s.commit(t.Context(), moved); err != nil {
			t.Fatal(err)
		}
	}
	all, _ := raft.state.Snapshot().Coordinates()
	if len(all) != nodes {
		t.Errorf("%d nodes were updated, want %d", len(all), nodes)
	}
}
