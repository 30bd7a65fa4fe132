package state

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

func coordinatesTable() descriptor {
	return &tableDescriptor[catalog.NodeCoordinate]{
		rowType: rowType[catalog.NodeCoordinate]{kind: recordCoordinate, name: "coordinates", copied: true},
		field:   func(t *tables) *table[catalog.NodeCoordinate] { return &t.coordinates },
		indexes: []index[catalog.NodeCoordinate]{{order: func(a, b *catalog.NodeCoordinate) int { return catalog.CompareFold(a.Node, b.Node) }}},
	}
}

func applyUpdateCoordinates(t *tx, c *command.UpdateCoordinates) (command.Result, error) {
	if len(c.Updates) > catalog.MaxCoordinateUpdates {
		return command.Result{}, catalog.Errorf(catalog.TooLarge, "%d coordinates at once, the limit is %d", len(c.Updates), catalog.MaxCoordinateUpdates)
	}
	for i := range c.Updates {
		if err := c.Updates[i].Coord.Validate(); err != nil {
			return command.Result{}, catalog.Errorf(catalog.Invalid, "node %q: %w", c.Updates[i].Node, err)
		}
	}
	for _, u := range c.Updates {
		if n := t.node(u.Node); n != nil {
			t.putCoordinate(&catalog.NodeCoordinate{Node: strings.Clone(n.Name), Coord: u.Coord, ModifyIndex: t.index})
		}
	}
	return command.Result{OK: true}, nil
}

func (t *tx) putCoordinate(c *catalog.NodeCoordinate) {
	if old := t.coordinate(c.Node); old != nil && old.Coord.Equal(&c.Coord) {
		return
	}
	put(t, &t.coordinates, c)
	t.touch(resCoordinates, resCoordinate(c.Node))
}

// removeCoordinate deletes the coordinate of a node that is being removed.
func (t *tx) removeCoordinate(node string) {
	c := t.coordinate(node)
	if c == nil {
		return
	}
	remove(t, &t.coordinates, c)
	t.touch(resCoordinates)
	t.dropResource(resCoordinate(node), resCoordinateGone)
}

// Coordinates returns all node coordinates, sorted by node.
func (s *Snapshot) Coordinates() ([]*catalog.NodeCoordinate, QueryIndex) {
	return visible(s, slices.Collect(tablesOf(s).coordinates.rows(byID, nil))), s.queryIndex(resCoordinates)
}

// Coordinate returns a node's coordinate, or nil.
func (s *Snapshot) Coordinate(node string) (*catalog.NodeCoordinate, QueryIndex) {
	return ifVisible(s, tablesOf(s).coordinate(node)), s.queryIndex(resCoordinate(node), resCoordinateGone)
}

// WatchNear is [Snapshot.Near] with a channel that closes when any coordinate changes.
func (s *Snapshot) WatchNear(node string) (Near, <-chan struct{}) {
	return s.Near(node), s.queryIndex(resCoordinates).Changed
}

// Near estimates round-trip times from one node.
type Near struct {
	snap *Snapshot
	from string
	at   *catalog.NodeCoordinate // nil: unknown
}

// Near returns the estimates from a node, which need not exist.
func (s *Snapshot) Near(node string) Near { return Near{s, node, tablesOf(s).coordinate(node)} }

// RTT estimates the round-trip time to a node, which is 0 for the origin itself. ok is false if either coordinate is
// unknown.
func (n Near) RTT(node string) (rtt time.Duration, ok bool) {
	if catalog.EqualFold(n.from, node) {
		return 0, true
	}
	if n.at == nil {
		return 0, false
	}
	there := tablesOf(n.snap).coordinate(node)
	if there == nil {
		return 0, false
	}
	return n.at.Coord.RTT(&there.Coord), true
}

// SortNear stably sorts rows by the estimated round-trip time from a node to their nodes. The node's own rows come
// first, and rows without an estimate last. If from does not exist, the order stays.
func SortNear[T any](s *Snapshot, from string, rows []T, nodeOf func(T) string) {
	type rowWithRTT struct {
		row T
		rtt time.Duration
	}
	near := s.Near(from)
	sorted := make([]rowWithRTT, len(rows))
	for i, row := range rows {
		rtt, known := near.RTT(nodeOf(row))
		if !known {
			rtt = math.MaxInt64
		}
		sorted[i] = rowWithRTT{row, rtt}
	}
	slices.SortStableFunc(sorted, func(a, b rowWithRTT) int { return cmp.Compare(a.rtt, b.rtt) })
	for i := range sorted {
		rows[i] = sorted[i].row
	}
}
