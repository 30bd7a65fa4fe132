package consensus

import (
	"bufio"
	"bytes"

	"muster/catalog"
)

// levelMagic and one byte with the state's level start a raft snapshot, from [catalog.LevelFields] on.
//
// A snapshot replaces the log entry that raised the level. Without this header, an older server would load the rows and
// apply the next entries by its own rules. Backups do not have it, so older programs can still save them.
const levelMagic = "muster level\x01"

// levelHeader returns the start of a raft snapshot at a level.
func levelHeader(level int) []byte {
	if level < catalog.LevelFields {
		return nil
	}
	return append([]byte(levelMagic), byte(level))
}

// readLevelHeader skips the header, if there is one. It fails for a level that this build does not know.
func readLevelHeader(in *bufio.Reader) error {
	head, err := in.Peek(len(levelMagic) + 1)
	if err != nil || !bytes.HasPrefix(head, []byte(levelMagic)) {
		return err
	}
	if err := catalog.RequireKnownLevel(int(head[len(levelMagic)])); err != nil {
		return err
	}
	_, err = in.Discard(len(head))
	return err
}
