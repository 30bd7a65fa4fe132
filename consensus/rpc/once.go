package rpc

import (
	"crypto/rand"
	"encoding/binary"
	"time"

	"muster/catalog/command"
)

// isIdempotent reports whether a command may be applied twice. That holds for an agent's statements about its own rows,
// because anti-entropy corrects a late copy. Any other command is unsafe, even a plain key write: a late copy undoes
// another client's write.
func isIdempotent(c command.Command) bool {
	switch c := c.(type) {
	case *command.Register, *command.Deregister, *command.SetStatus, *command.Observe, *command.Once:
		return true
	case *command.Batch:
		for _, part := range c.Commands {
			if !isIdempotent(part) {
				return false
			}
		}
		return true
	}
	return false
}

// wrapOnce wraps a command so that it is applied at most once. The log must have reached origin before the command is
// first sent. The ID starts with the time, so that servers store recent outcomes next to each other; random positions
// would cost several times as much.
func wrapOnce(c command.Command, origin uint64) *command.Once {
	o := &command.Once{Origin: origin, Command: c}
	binary.BigEndian.PutUint64(o.ID[:8], uint64(time.Now().UnixNano()))
	rand.Read(o.ID[8:]) // never fails
	return o
}
