package rpc

import (
	"crypto/rand"
	"encoding/binary"
	"time"

	"muster/catalog/command"
)

// repeatable reports whether a command may be applied twice: what an agent says of
// its own rows, and whoever owns the rows says it again if it is not so. All else
// shows when it comes twice, a plain write of a key, too: late, it undoes another's.
func repeatable(c command.Command) bool {
	switch c := c.(type) {
	case *command.Register, *command.Deregister, *command.SetStatus, *command.Observe, *command.Once:
		return true
	case *command.Batch:
		for _, part := range c.Commands {
			if !repeatable(part) {
				return false
			}
		}
		return true
	}
	return false
}

// once makes a command repeatable. It must be sent first when the log was at origin, or behind that.
//
// The ID begins with the time, so that servers keep the outcomes of one time side by side. At random places, each would
// cost several times as much.
func once(c command.Command, origin uint64) *command.Once {
	o := &command.Once{Origin: origin, Command: c}
	binary.BigEndian.PutUint64(o.ID[:8], uint64(time.Now().UnixNano()))
	rand.Read(o.ID[8:]) // never fails
	return o
}
