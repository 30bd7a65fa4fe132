package leader

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

const (
	// coordinateInterval is the minimum time between two passes. Up to coordinateJitter is added, so that the passes do
	// not synchronize with other work.
	coordinateInterval, coordinateJitter = 15 * time.Second, 3 * time.Second
	// maxCoordinates is how many coordinates one pass commits: 64 a second, as in Consul. In larger clusters nodes take
	// turns.
	maxCoordinates = 64 * int(coordinateInterval/time.Second)
)

// coordinateSync writes the members' coordinates to the catalog, while this server leads. It gets them from its own
// pings, so members send nothing.
type coordinateSync struct {
	applier     applier
	snapshot    func() *state.Snapshot
	coordinates func() map[string]gossip.Coordinate // by member name
	log         *slog.Logger

	last string // the last name committed; the next pass continues after it
}

// run works at intervals for one term, until ctx ends.
func (s *coordinateSync) run(ctx context.Context) {
	if wait.Sleep(ctx, coordinatePause()) != nil {
		return
	}

	runner{log: s.log, failure: "cannot update the coordinates of members, trying again", noBackoff: true}.run(ctx, s.pass)
}

func (s *coordinateSync) pass(ctx context.Context) outcome {
	moved := s.moved(s.snapshot(), s.coordinates())

	err := s.commit(ctx, moved)
	return outcome{err: err, next: time.Now().Add(coordinatePause())}
}

func coordinatePause() time.Duration { return coordinateInterval + rand.N(coordinateJitter) }

// moved returns the nodes whose coordinate in the catalog is outdated, up to maxCoordinates.
func (s *coordinateSync) moved(snap *state.Snapshot, now map[string]gossip.Coordinate) []catalog.NodeCoordinate {
	var out []catalog.NodeCoordinate
	for _, name := range slices.Sorted(maps.Keys(now)) {
		next := catalog.Coordinate(now[name])
		if snap.Node(name) == nil || next.Validate() != nil {
			continue
		}
		row, _ := snap.Coordinate(name)
		// A restarted agent has an unmeasured coordinate, which is worse than its old one.
		if row == nil || row.Coord.Moved(&next) && next.Error < initialError {
			out = append(out, catalog.NodeCoordinate{Node: name, Coord: next})
		}
	}
	if len(out) <= maxCoordinates {
		return out
	}
	from, _ := slices.BinarySearchFunc(out, s.last+"\x00", func(c catalog.NodeCoordinate, name string) int {
		return strings.Compare(c.Node, name)
	})
	out = slices.Concat(out[from:], out[:from])[:maxCoordinates]
	s.last = out[maxCoordinates-1].Node
	return out
}

// initialError is the error of a coordinate that no ping has updated.
const initialError = 1.5

// commit writes coordinates to the catalog.
func (s *coordinateSync) commit(ctx context.Context, moved []catalog.NodeCoordinate) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	for part := range slices.Chunk(moved, catalog.MaxCoordinateUpdates) {
		if _, err := s.applier.Apply(ctx, &command.UpdateCoordinates{Updates: part}); err != nil {
			return fmt.Errorf("update coordinates: %w", err)
		}
	}
	return nil
}
