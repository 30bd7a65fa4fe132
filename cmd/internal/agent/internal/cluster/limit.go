package cluster

import (
	"math"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"muster/catalog/admission"
	"muster/consensus/gossip"
)

// tagRoom is the data that a server can store, in bytes.
const tagRoom = "room"

// ownRoom returns the data that this server can store, or 0 if its memory is not known.
func (s *Self) ownRoom() int {
	if limit := s.Config().MaxDataBytes; limit > 0 {
		return limit
	}
	memory := uint64(debug.SetMemoryLimit(-1)) // GOMEMLIMIT, or from the cgroup
	if total := machineMemory(); total > 0 {
		memory = min(memory, total)
	} else if memory == math.MaxInt64 {
		return 0
	}
	return admission.LimitFor(memory)
}

// serviceRoom returns the room that this server wants each service to have.
func (s *Self) serviceRoom() int {
	return admission.RoomFor(s.ownRoom(), s.Config().MaxDataBytes > 0)
}

// machineMemory returns 0 if the system does not tell.
var machineMemory = sync.OnceValue(func() uint64 {
	total, _ := memlimit.FromSystem()
	return total
})

// DataLimit is the data that the smallest server can store.
type DataLimit struct {
	Node *Node
	last atomic.Pointer[limitReading]
}

type limitReading struct {
	bytes   int
	changed <-chan struct{} // closed when it may be outdated
}

// Bytes returns the limit, or 0 if no server states one. A failed server counts, because it may return.
func (l *DataLimit) Bytes() int {
	if last := l.last.Load(); last != nil {
		select {
		case <-last.changed:
		default:
			return last.bytes
		}
	}
	now := &limitReading{changed: l.Node.LAN.Changed()}
	for _, m := range l.Node.LAN.Servers() {
		if room, _ := strconv.Atoi(m.Tags[tagRoom]); room > 0 && m.Status != gossip.Left && (now.bytes == 0 || room < now.bytes) {
			now.bytes = room
		}
	}
	l.last.Store(now)
	return now.bytes
}
