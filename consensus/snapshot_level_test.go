package consensus

import (
	"bufio"
	"bytes"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// memorySink is a raft.SnapshotSink.
type memorySink struct{ bytes.Buffer }

func (*memorySink) ID() string    { return "" }
func (*memorySink) Cancel() error { return nil }
func (*memorySink) Close() error  { return nil }

func TestServersLoadOnlySnapshotsOfLevelsThatTheyKnow(t *testing.T) {
	for _, c := range []struct {
		level          int
		byLevel5, byUs bool
	}{{5, true, true}, {catalog.Level, false, true}, {catalog.Level + 1, false, false}} {
		source, saved := state.New(), new(memorySink)
		source.ApplyAll([]state.LogEntry{{Index: 1, Command: &command.SetLevel{Level: c.level}}})
		if err := (fsmSnapshot{source.Snapshot(), offlineHost{}}).Persist(saved); err != nil {
			t.Fatal(err)
		}
		// The release of level 5 passes the bytes to its state, which ignores the level.
		if _, err := state.Inspect(bytes.NewReader(saved.Bytes()), nil); (err == nil) != c.byLevel5 {
			t.Errorf("level %d at an older server: %v", c.level, err)
		}
		if err := (&fsm{state: state.New()}).restoreState(bufio.NewReader(saved), 1); (err == nil) != c.byUs {
			t.Errorf("level %d: %v", c.level, err)
		}
	}
}
