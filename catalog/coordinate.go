package catalog

import (
	"math"
	"slices"
	"time"
)

const (
	// CoordinateDimensions is the length of a coordinate's Vec.
	CoordinateDimensions = 8
	// maxCoordinate bounds each component of a coordinate in seconds, so that their sums fit a time.Duration.
	maxCoordinate = 1000.0
	// MaxCoordinateUpdates is the most coordinates that one command may carry.
	MaxCoordinateUpdates = 256
)

// Coordinate is a node's Vivaldi network coordinate. The distance between two coordinates estimates the round-trip time
// between their nodes.
type Coordinate struct {
	Vec        []float64 // seconds; CoordinateDimensions of them
	Error      float64   // from 0 (reliable) to 1.5 (unknown)
	Adjustment float64   // seconds, added at each end; may be negative
	Height     float64   // seconds on the node's access link
}

// Validate returns an Invalid error for a coordinate that cannot give estimates.
func (c *Coordinate) Validate() error {
	if len(c.Vec) != CoordinateDimensions {
		return Errorf(Invalid, "coordinate: Vec has %d numbers, not %d", len(c.Vec), CoordinateDimensions)
	}
	for _, part := range append([]float64{c.Error, c.Adjustment, c.Height}, c.Vec...) {
		if math.IsNaN(part) || math.Abs(part) > maxCoordinate {
			return Errorf(Invalid, "coordinate: %v is not within %v seconds", part, maxCoordinate)
		}
	}
	if c.Height < 0 || c.Error < 0 {
		return Errorf(Invalid, "coordinate: Height %v and Error %v must not be negative", c.Height, c.Error)
	}
	return nil
}

// RTT estimates the round-trip time between two valid coordinates.
func (c *Coordinate) RTT(o *Coordinate) time.Duration {
	seconds := distance(c.Vec, o.Vec) + c.Height + o.Height
	if adjusted := seconds + c.Adjustment + o.Adjustment; adjusted > 0 {
		seconds = adjusted
	}
	return time.Duration(seconds * float64(time.Second))
}

// distance returns the Euclidean distance between two points.
func distance(a, b []float64) float64 {
	sum := 0.0
	for i := range min(len(a), len(b)) {
		sum += (a[i] - b[i]) * (a[i] - b[i])
	}
	return math.Sqrt(sum)
}

const (
	// A move is worth reporting when it exceeds both moveFraction of the distance from the origin and minMove seconds.
	moveFraction, minMove = 0.1, 100e-6
)

// Moved reports whether next gives noticeably different estimates than c. Every ping moves a coordinate a little.
func (c *Coordinate) Moved(next *Coordinate) bool {
	by := distance(c.Vec, next.Vec) + math.Abs(c.Height-next.Height) + math.Abs(c.Adjustment-next.Adjustment)
	return by > max(minMove, moveFraction*(distance(c.Vec, make([]float64, len(c.Vec)))+c.Height))
}

// Equal reports whether two coordinates are identical.
func (c *Coordinate) Equal(o *Coordinate) bool {
	return slices.Equal(c.Vec, o.Vec) && c.Error == o.Error && c.Adjustment == o.Adjustment && c.Height == o.Height
}

// NodeCoordinate is the coordinate of a node.
type NodeCoordinate struct {
	Node        string
	Coord       Coordinate
	ModifyIndex uint64
}
