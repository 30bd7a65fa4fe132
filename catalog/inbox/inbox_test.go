package inbox

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// agent is an inbox with its state. It begins as the node db1.
type agent struct {
	*testing.T
	cfg   Config
	inbox *Inbox
	kept  *bytes.Buffer // a backup
}

type step func(*agent)

func newAgent(t *testing.T) *agent {
	cfg := Config{
		Node: "db1", State: state.New(), File: filepath.Join(t.TempDir(), "events"), Logger: slog.New(slog.DiscardHandler),
	}
	return &agent{T: t, cfg: cfg, inbox: Open(cfg)}
}

func (a *agent) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

func tag(name string) command.Command {
	return &command.Register{
		Node:     catalog.Node{Name: "db1", Address: "10.0.0.1"},
		Instance: &catalog.Instance{ID: "db", Name: "db", Tags: []string{name}, Weights: catalog.DefaultWeights},
	}
}

// commit applies commands so that readers see all or none.
func commit(commands ...command.Command) step {
	return func(a *agent) {
		var entries []state.LogEntry
		for i, c := range commands {
			entries = append(entries, state.LogEntry{Index: a.cfg.State.Applied() + 1 + uint64(i), Command: c})
		}
		for _, result := range a.cfg.State.ApplyAll(entries) {
			a.must(result.Err)
		}
	}
}

// flood fires events for another node, until the state has no other.
func flood(a *agent) {
	for range 2 * catalog.MaxEvents {
		commit(&command.FireEvent{Name: "other", NodeFilter: "web"})(a)
	}
}

// save is what Run does at a stop.
func save(a *agent) {
	ctx, cancel := context.WithCancel(a.Context())
	cancel()
	a.inbox.Run(ctx)
}

// start begins without rows, and then gets a snapshot.
func start(a *agent) {
	var rows bytes.Buffer
	a.must(a.cfg.State.Snapshot().Persist(&rows))

	a.cfg.State = state.New()
	a.inbox = Open(a.cfg)
	save(a)
	a.must(a.cfg.State.Restore(&rows))
}

func backUp(a *agent) {
	a.kept = new(bytes.Buffer)
	a.must(a.cfg.State.Snapshot().Persist(a.kept))
}

func restore(a *agent) { a.must(a.cfg.State.RestoreAt(a.kept, a.cfg.State.Applied()+1)) }
func rename(a *agent)  { a.cfg.Node = "db2" }
func damage(a *agent)  { a.must(os.WriteFile(a.cfg.File, []byte("crc32c"), 0o600)) }

func TestWhoGetsAnEvent(t *testing.T) {
	primary, standby := tag("primary"), tag("standby")
	stop := &command.FireEvent{Name: "stop", ServiceFilter: "db", TagFilter: "primary"}
	forDB2 := &command.FireEvent{Name: "wipe", NodeFilter: "db2"}
	forAll := &command.FireEvent{Name: "deploy"}

	for _, tc := range []struct {
		name  string
		steps []step
		want  string
	}{
		{"the primary", []step{commit(primary, stop)}, "stop"},
		{"a primary that is demoted in the same commit", []step{commit(primary, stop, standby)}, "stop"},
		{"that primary after a restart", []step{commit(primary, stop, standby), save, start}, "stop"},
		{"a primary that was down", []step{commit(primary), save, commit(stop), start}, "stop"},
		{"not a promoted standby", []step{commit(standby, stop, primary)}, ""},
		{"nor after its restart", []step{commit(standby, stop, primary), save, start}, ""},
		{"nor after its crash", []step{commit(standby, stop, primary), start}, ""},
		{"nor with a damaged file", []step{commit(standby, stop, forAll, primary), damage, start}, "deploy"},
		{"not a host that joins later", []step{commit(stop, primary), start}, ""},
		{"not a host that gets the name later", []step{commit(forDB2), save, rename, start}, ""},
		{"a restore ends a known event", []step{commit(forAll), backUp, restore}, ""},
		{"a restore brings no event back", []step{commit(forAll), backUp, flood, save, restore}, ""},
		{"an event after a restore", []step{backUp, restore, commit(forAll), start}, "deploy"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			a := newAgent(t)
			for _, do := range tc.steps {
				do(a)
			}

			var names []string
			events, _ := a.cfg.State.Snapshot().Events(a.inbox.Has)
			for _, e := range events {
				names = append(names, e.Name)
			}
			if got := strings.Join(names, " "); got != tc.want {
				t.Errorf("the agent gets %q, want %q", got, tc.want)
			}
		})
	}
}

func TestDecisionsGoWithTheirEvents(t *testing.T) {
	a := newAgent(t)
	flood(a)
	save(a)

	if got := len(load(a.cfg)); got != catalog.MaxEvents {
		t.Errorf("the file has %d decisions, want %d", got, catalog.MaxEvents)
	}
}
