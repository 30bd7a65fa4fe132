package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/coordinate"
)

// Coordinate is a member's position in the network. The distance between two coordinates estimates the round-trip time.
// All fields but Error are in seconds.
type Coordinate struct {
	Vec        []float64 // eight dimensions
	Error      float64   // from 0 (certain) to 1.5 (nothing is known yet)
	Adjustment float64
	Height     float64
}

// dimensions is the length of Coordinate.Vec.
const dimensions = 8

// maxCoordinate limits each component of a received coordinate, in seconds. Slower round trips are not measured either.
// A lying member moves others by at most a quarter of it per ping.
const maxCoordinate = 10.0

// coordinates computes this agent's coordinate from ping times, and stores those that other members report.
type coordinates struct {
	own *coordinate.Client

	mu     sync.Mutex
	others map[string]Coordinate // live members, by name
}

func newCoordinates() (*coordinates, error) {
	cfg := coordinate.DefaultConfig()
	cfg.Dimensionality = dimensions
	own, err := coordinate.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	return &coordinates{own: own, others: map[string]Coordinate{}}, nil
}

// update records the round-trip time of a ping and the coordinate in its ack.
func (s *coordinates) update(name string, rtt time.Duration, at Coordinate) error {
	c := coordinate.Coordinate(at)
	if _, err := s.own.Update(name, &c, rtt); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.others[name] = at
	return nil
}

func (s *coordinates) forget(name string) {
	s.own.ForgetNode(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.others, name)
}

// Coordinate returns this agent's coordinate. ok is false if coordinates are disabled.
func (p *Pool) Coordinate() (c Coordinate, ok bool) {
	if p.coords == nil {
		return Coordinate{}, false
	}
	return Coordinate(*p.coords.own.GetCoordinate()), true
}

// Coordinates returns the coordinates of this agent and of the members that it has pinged, by name. The caller may
// change the map, but not the vectors.
func (p *Pool) Coordinates() map[string]Coordinate {
	own, ok := p.Coordinate()
	if !ok {
		return nil
	}
	p.coords.mu.Lock()
	defer p.coords.mu.Unlock()
	all := maps.Clone(p.coords.others)
	all[p.cfg.Name] = own
	return all
}

// NotifyPingComplete implements memberlist.PingDelegate. Members without coordinates send nothing.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	d.udp.received()

	if d.coords == nil || len(payload) == 0 {
		return
	}
	at, err := decodeCoordinate(payload)
	if err == nil {
		err = d.coords.update(n.Name, rtt, at)
	}
	if !d.members.isAlive(n.Name) { // it answered just before it left, and NotifyLeave ran first
		d.coords.forget(n.Name)
	}
	if err != nil {
		d.log.throttled("coordinate", slog.LevelWarn, "gossip coordinate refused", "member", n.Name, "error", err)
	}
}

// AckPayload implements memberlist.PingDelegate.
func (d *delegate) AckPayload() []byte {
	own, ok := d.Coordinate()
	if !ok {
		return nil
	}
	return own.encode()
}

// coordinateVersion is the first byte of an encoded coordinate. Eleven float64 values follow.
const coordinateVersion = 1

func (c Coordinate) encode() []byte {
	out := append(make([]byte, 0, 1+8*(dimensions+3)), coordinateVersion)
	for _, part := range append([]float64{c.Error, c.Adjustment, c.Height}, c.Vec...) {
		out = binary.BigEndian.AppendUint64(out, math.Float64bits(part))
	}
	return out
}

func decodeCoordinate(data []byte) (Coordinate, error) {
	if len(data) != 1+8*(dimensions+3) || data[0] != coordinateVersion {
		return Coordinate{}, fmt.Errorf("coordinate of %d bytes has an unknown format", len(data))
	}
	parts := make([]float64, dimensions+3)
	for i := range parts {
		parts[i] = math.Float64frombits(binary.BigEndian.Uint64(data[1+8*i:]))
		if !(math.Abs(parts[i]) <= maxCoordinate) { // also refuses NaN
			return Coordinate{}, fmt.Errorf("coordinate component %v exceeds %v seconds", parts[i], maxCoordinate)
		}
	}
	c := Coordinate{Error: parts[0], Adjustment: parts[1], Height: parts[2], Vec: parts[3:]}
	if c.Error < 0 || c.Height < 0 {
		return Coordinate{}, errors.New("coordinate has a negative height or error")
	}
	return c, nil
}
