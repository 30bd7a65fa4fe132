package timeline

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
)

// fataler is a *testing.T or a *rapid.T.
type fataler interface {
	Helper()
	Fatalf(string, ...any)
}

// server is a state with its timeline. Tests run in virtual time.
type server struct {
	*Timeline
	t     fataler
	dir   string
	state *state.State
	log   []state.LogEntry
	lines bytes.Buffer // of its logger

	follows bool // it is not the leader
}

func newServer(t fataler, dir string) *server {
	s := &server{t: t, dir: dir}
	s.open()
	return s
}

// open starts with an empty state, as a process does. What was not written is lost.
func (s *server) open() {
	s.state = state.New()
	s.Timeline = Open(Config{
		Limits: DefaultLimits(), Dir: s.dir, Server: "s1", Snapshot: s.state.Snapshot, AppliedThrough: s.state.Applied,
		Age: func() time.Duration { return 0 }, Leads: func() bool { return !s.follows },
		RecordText: func(r *dynamic.Record) (string, string) { return "TXT", string(r.Data[1:]) },
		Logger: slog.New(slog.NewTextHandler(&s.lines, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		}})),
	})
	s.state.Record(s.Timeline)
}

var (
	deploy = &command.Author{Accessor: "d1", Address: "10.0.0.8", Agent: "n1"}
	agent  = &command.Author{Agent: "n1"}
)

// commit applies commands as one batch of entries, a second after the last.
func (s *server) commit(by *command.Author, commands ...command.Command) {
	time.Sleep(time.Second)
	from := len(s.log)
	for _, c := range commands {
		s.log = append(s.log, state.LogEntry{Index: s.state.Applied() + uint64(len(s.log)-from+1), Command: c, Time: time.Now(), Author: by.Encode()})
	}
	s.state.ApplyAll(s.log[from:])
}

// load replaces the state by a snapshot.
func (s *server) load(snap *state.Snapshot) {
	s.t.Helper()
	var saved bytes.Buffer
	if err := cmp.Or(snap.Persist(&saved), s.state.Restore(&saved)); err != nil {
		s.t.Fatalf("%v", err)
	}
}

// restore replaces the state by an earlier one, as `muster snapshot restore` does.
func (s *server) restore(snap *state.Snapshot) {
	s.t.Helper()
	var saved bytes.Buffer
	index, next := max(s.state.Applied(), snap.Index)+1, s.state.Snapshot().Ancestry().Branch(catalog.NewLineage(), 0)
	if err := cmp.Or(snap.Persist(&saved), s.state.RestoreAs(&saved, index, next)); err != nil {
		s.t.Fatalf("%v", err)
	}
}

func (s *server) events(q Query, reader *Reader) []api.HistoryEvent {
	s.t.Helper()
	q.Limit = cmp.Or(q.Limit, 1000)
	h, err := s.Events(q, cmp.Or(reader, &Reader{}))
	if err != nil {
		s.t.Fatalf("%v", err)
	}
	return h.Events
}

// expect compares the events of a query with lines in the form of describe.
func (s *server) expect(q Query, reader *Reader, want string) {
	s.t.Helper()
	if got := describe(s.events(q, reader)); got != unindent(want) {
		s.t.Fatalf("got:\n%s\nwant:\n%s", got, unindent(want))
	}
}

func unindent(text string) string { return strings.ReplaceAll(strings.TrimSpace(text), "\t", "") }

// describe returns one line for each event: its subject, action, detail and author.
func describe(events []api.HistoryEvent) string {
	var lines []string
	for _, e := range events {
		line := strings.Join(strings.Fields(fmt.Sprint(e.Kind, " ", e.Service, " ", e.Node, " ", e.Name)), " ")
		if e.Prefix {
			line += "*"
		}
		line += ": " + string(e.Action)
		if e.Count > 0 {
			line += fmt.Sprintf(" x%d", e.Count)
		}
		if !e.Until.IsZero() {
			line += fmt.Sprint(" for ", e.Until.Sub(e.Time))
		}
		if e.Detail != "" {
			line += " | " + e.Detail
		}
		if by := e.By; by != nil {
			line += " | by " + cmp.Or(by.Token, by.Accessor, by.Key, by.Agent)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func readerWith(t *testing.T, rules string) *Reader {
	parsed, err := acl.ParseRules(rules)
	if err != nil {
		t.Fatal(err)
	}
	return &Reader{Caller: acl.Caller{Authorizer: acl.Compile(acl.Deny, parsed)}}
}

func node(name string) catalog.Node { return catalog.Node{Name: name, Address: "10.0.0." + name[1:]} }

// register registers an instance such as "web-1" with a passing check of the same ID.
func register(on, id string, tags ...string) *command.Register {
	service, _, _ := strings.Cut(id, "-")
	return &command.Register{
		Node: node(on), Instance: &catalog.Instance{ID: id, Name: service, Port: 80, Tags: tags},
		Checks: []*catalog.Check{{ID: id, ServiceID: id, Status: catalog.Passing}},
	}
}

func status(on, check string, s catalog.Status, output string) command.Command {
	return &command.SetStatus{Node: on, CheckID: check, Status: s, Output: output}
}

func addCheck(on string, c catalog.Check) command.Command {
	return &command.Register{Node: node(on), Checks: []*catalog.Check{&c}}
}

func maintain(on, id, reason string) command.Command {
	return addCheck(on, catalog.Check{ID: catalog.ServiceMaintenancePrefix + id, ServiceID: id, Status: catalog.Critical, Notes: reason})
}

func set(key, value string) command.Command {
	return &command.SetKey{Key: []byte(key), Value: []byte(value)}
}
