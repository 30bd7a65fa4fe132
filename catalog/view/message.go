package view

import (
	"encoding/binary"
	"fmt"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// status is a heartbeat. It also opens a stream and follows each snapshot.
type status struct {
	sent    uint64        // index that the follower has reached who took all that was sent before
	index   uint64        // of the source; less than sent if the follower is ahead of it
	age     time.Duration // of the rows at sent
	ready   bool          // the source's state is loaded
	lineage catalog.Lineage
	leader  string
	// datacenters is what the source's servers agree on about datacenters, in JSON; nil: as before, and at first nothing.
	datacenters []byte
	// changed is catalog.Snapshot.ChangedIndex at index, of the levels from firstTold to the one that the follower knows. Only followers of
	// the release dd41eac look at it.
	changed []uint64
	// serial is that of the DNS zones, if the source tells.
	tellsSerial bool
	serial      uint32
	// zoneKeys are the public parts of the keys that sign the zones, in JSON; nil: as before, and at first none. They come with a serial alone.
	zoneKeys []byte
}

const (
	firstTold   = 2 // the first level that added rows to the feed
	serialLevel = 3 // the serial follows the index of this level
)

const (
	statusBytes = 8 + 8 + 8 + 1 + len(catalog.Lineage{}) + 1 // and the leader
	maxLeader   = 255
	// unknownAge is that of rows of which nobody knows how old they are. It is as long as no rows are.
	unknownAge = 200 * 365 * 24 * time.Hour
)

func (s status) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, s.sent)
	b = binary.BigEndian.AppendUint64(b, s.index)
	b = binary.BigEndian.AppendUint64(b, uint64(max(0, s.age)))
	ready := byte(0)
	if s.ready {
		ready = 1
	}
	b = append(append(b, ready), s.lineage[:]...)
	leader := s.leader[:min(len(s.leader), maxLeader)]
	b = append(append(b, byte(len(leader))), leader...)
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(s.datacenters))), s.datacenters...)
	for _, index := range s.changed {
		b = binary.BigEndian.AppendUint64(b, index)
	}
	if s.tellsSerial {
		b = binary.BigEndian.AppendUint32(b, s.serial)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s.zoneKeys))), s.zoneKeys...)
	}
	return b
}

// parseStatus is the inverse of append. Bytes behind it are for later versions to use.
func parseStatus(b []byte) (s status, err error) {
	if len(b) < statusBytes || len(b) < statusBytes+int(b[statusBytes-1]) {
		return s, fmt.Errorf("%w: a status of %d bytes", errInvalid, len(b))
	}
	s.sent = binary.BigEndian.Uint64(b)
	s.index = binary.BigEndian.Uint64(b[8:])
	s.age = time.Duration(binary.BigEndian.Uint64(b[16:]))
	s.ready = b[24] == 1
	s.lineage = catalog.Lineage(b[25 : 25+len(s.lineage)])
	s.leader = string(b[statusBytes:][:b[statusBytes-1]])
	more := b[statusBytes+len(s.leader):]
	if len(more) >= 4 {
		size := binary.BigEndian.Uint32(more)
		if uint64(size) > uint64(len(more)-4) {
			return s, fmt.Errorf("%w: datacenters of %d bytes in a status of %d", errInvalid, size, len(b))
		}
		if more = more[4:]; size > 0 {
			s.datacenters = more[:size]
		}
		more = more[size:]
	}
	for level := firstTold; level <= catalog.Level && len(more) >= 8; level++ {
		s.changed, more = append(s.changed, binary.BigEndian.Uint64(more)), more[8:]
	}
	if firstTold+len(s.changed) > serialLevel && len(more) >= 4 {
		s.tellsSerial, s.serial = true, binary.BigEndian.Uint32(more)
		more = more[4:]
	}
	if len(more) >= 4 {
		size := binary.BigEndian.Uint32(more)
		if uint64(size) > uint64(len(more)-4) {
			return s, fmt.Errorf("%w: keys of %d bytes in a status of %d", errInvalid, size, len(b))
		}
		if size > 0 {
			s.zoneKeys = more[4:][:size]
		}
	}
	if s.age < 0 {
		return s, fmt.Errorf("%w: an age of %d ns", errInvalid, s.age)
	}
	return s, nil
}

// digest stands for the rows that a follower must have at the index of a status.
type digest struct {
	level int // up to which it gets rows
	sum   uint64
}

const digestBytes = 1 + 8

func (d digest) append(b []byte) []byte {
	return binary.BigEndian.AppendUint64(append(b, byte(d.level)), d.sum)
}

// parseDigest is the inverse of append. It returns what follows, too.
func parseDigest(b []byte) (d digest, rest []byte, err error) {
	if len(b) < digestBytes {
		return d, nil, fmt.Errorf("%w: a digest of %d bytes", errInvalid, len(b))
	}
	return digest{int(b[0]), binary.BigEndian.Uint64(b[1:])}, b[digestBytes:], nil
}

// appendSteps appends the head of a message of steps; appendStep goes on with it.
func appendSteps(b []byte, from, to uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, from), to)
}

func appendStep(b []byte, index uint64, command []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, index)
	return append(binary.BigEndian.AppendUint32(b, uint32(len(command))), command...)
}

// steps leads a state from one index to another.
type steps struct {
	from, to uint64
	list     []state.LogEntry // the last one is at to
	rows     bool             // there are commands among them
}

func parseSteps(b []byte) (s steps, err error) {
	if len(b) < 16 {
		return s, fmt.Errorf("%w: steps of %d bytes", errInvalid, len(b))
	}
	s.from, s.to = binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
	last := s.from
	for b = b[16:]; len(b) > 0; {
		if len(b) < 12 || uint64(len(b)-12) < uint64(binary.BigEndian.Uint32(b[8:])) {
			return s, fmt.Errorf("%w: a step is cut off", errInvalid)
		}
		index, size := binary.BigEndian.Uint64(b), int(binary.BigEndian.Uint32(b[8:]))
		if index <= last || index > s.to {
			return s, fmt.Errorf("%w: step %d behind %d, on the way to %d", errInvalid, index, last, s.to)
		}
		command, err := command.Decode(b[12 : 12+size])
		if err != nil {
			return s, fmt.Errorf("%w: step %d: %w", errInvalid, index, err)
		}
		s.list = append(s.list, state.LogEntry{Index: index, Command: command})
		last, b = index, b[12+size:]
	}
	if s.to < s.from {
		return s, fmt.Errorf("%w: steps from %d back to %d", errInvalid, s.from, s.to)
	}
	s.rows = len(s.list) > 0
	if last < s.to {
		s.list = append(s.list, state.LogEntry{Index: s.to})
	}
	return s, nil
}
