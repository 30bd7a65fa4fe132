package state

import (
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"muster/catalog"
	"muster/catalog/command"
)

// Whichever field of a command is large, the change log holds no more than its limit.
func TestTheChangeLogCountsEveryField(t *testing.T) {
	large := strings.Repeat("x", 100_000)
	withCheck := func(c catalog.Check) command.Command {
		c.ID, c.Status = "c", catalog.Passing
		return instance("n", "10.0.0.1", "a", "web", &c)
	}
	probe := &catalog.CheckDefinition{Header: map[string][]string{"A": {large}}}
	withMesh := instance("n", "10.0.0.1", "a", "web")
	withMesh.Instance.Mesh = &catalog.Mesh{SocketPath: large}

	for name, c := range map[string]command.Command{
		"the name of a check":      withCheck(catalog.Check{Name: large}),
		"the tags in a check":      withCheck(catalog.Check{ServiceTags: []string{large}}),
		"the headers of a probe":   withCheck(catalog.Check{Definition: probe}),
		"notes that JSON escapes":  withCheck(catalog.Check{Notes: strings.Repeat("<", len(large)/5)}),
		"the mesh of an instance":  withMesh,
		"the ID of a missing node": &command.Deregister{Node: large},
	} {
		s := New()
		apply(t, s, &command.SetLevel{Level: catalog.Level})
		s.KeepChanges(3*len(large) - 1)
		apply(t, s, c, c, c)

		if _, _, ok := s.Changes().Since(s.Applied() - 3); ok {
			t.Errorf("%s: the log has kept three changes, which exceed its limit", name)
		}
		if _, _, ok := s.Changes().Since(s.Applied() - 2); !ok {
			t.Errorf("%s: the log has not kept two changes, which fit", name)
		}
	}
}

// A text that was read from a packed row points into it. Whatever keeps such a text keeps the row, however large that is.
func TestNothingKeepsAReplacedRow(t *testing.T) {
	register := func(version int, status catalog.Status) command.Command {
		c := instance("host", "10.0.0.1", "first", "shop", &catalog.Check{ID: "alive", ServiceID: "first", Status: status})
		c.Node.Meta = map[string]string{"version": strings.Repeat("x", 100+version)}
		c.Instance.Tags = []string{strings.Repeat("x", 100+version)}
		c.Instance.Guard = &catalog.Guard{WhenAllCritical: catalog.AnswerLastPassing}
		return c
	}

	for name, c := range map[string]command.Command{
		"the list of recent rows": &command.SetKey{Key: []byte("k")},
		"a failure under a guard": &command.SetStatus{Node: "host", CheckID: "alive", Status: catalog.Critical},
		"a coordinate":            &command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{{Node: "host", Coord: place(1)}}},
		"a session":               session("s1", func(s *catalog.Session) { s.Node, s.NodeChecks = "host", nil }),
	} {
		s := New()
		s.Snapshot().ChangedOn("host", 0) // starts the list of recent rows
		apply(t, s, register(1, catalog.Passing), c)

		snap := s.Snapshot()
		check := snap.Check("host", "alive")
		status := catalog.Status(strings.Clone(string(check.Status)))
		rows := map[string]weak.Pointer[byte]{
			"node":     weak.Make(unsafe.StringData(snap.Node("host").Name)),
			"instance": weak.Make(unsafe.StringData(snap.Instance("host", "first").ID)),
			"check":    weak.Make(unsafe.StringData(check.ID)),
		}

		apply(t, s, register(2, status))
		runtime.GC()
		for kind, row := range rows {
			if row.Value() != nil {
				t.Errorf("%s keeps the former row of the %s", name, kind)
			}
		}
		runtime.KeepAlive(s)
	}
}

func TestTheZoneJournalDropsVersionsWithManyReplacedBytes(t *testing.T) {
	const size = catalog.MaxValueBytes
	s := zoneState(t)
	s.ZoneJournal().Keep(2000)
	serial := func() uint32 { n, _ := s.Snapshot().ZoneSerial(); return n }
	rewrite := func(port int) {
		c := instance("n1", "10.0.0.1", "big", "big")
		c.Instance.Tags = []string{strings.Repeat("x", size)}
		c.Instance.Port = port
		apply(t, s, c)
	}

	var serials []uint32
	for port := range maxJournalBytes/size + 2 {
		rewrite(1 + port)
		serials = append(serials, serial())
	}
	if _, kept := s.ZoneJournal().Since(serials[0]); kept {
		t.Error("the journal keeps more replaced rows than its limit")
	}
	if _, kept := s.ZoneJournal().Since(serials[5]); !kept {
		t.Error("the journal has dropped a version within its limit")
	}

	current := serial()
	for n := range maxJournalBytes/size + 2 {
		apply(t, s, &command.SetKey{Key: []byte("k"), Value: make([]byte, size), Flags: uint64(n)})
	}
	rewrite(1)
	if _, kept := s.ZoneJournal().Since(current); !kept {
		t.Error("writes of keys have cost a current secondary its incremental transfer")
	}
}
