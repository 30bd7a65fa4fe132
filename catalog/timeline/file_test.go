package timeline

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Each kind of noise writes several times the limit, and pushes out only its own events.
func TestNoiseKeepsTheRest(t *testing.T) {
	for name, tt := range map[string]struct {
		noise func(i int) command.Command
		gap   string
	}{
		"a flapping check": {func(i int) command.Command {
			return status("n1", "web-1", []catalog.Status{catalog.Critical, catalog.Passing}[i%2], "")
		}, "instance web n1 web-1: gap"},
		"a busy key":             {func(i int) command.Command { return set("app/busy", fmt.Sprint(i)) }, "key app/busy: gap"},
		"new keys":               {func(i int) command.Command { return set(fmt.Sprint("jobs/", i), "") }, "key jobs/*: gap"},
		"short-lived containers": {func(i int) command.Command { return register("n1", fmt.Sprint("job-", i)) }, "instance job: gap"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t, "")
				s.cfg.MaxBytes = 64 << 10
				s.commit(deploy, register("n1", "web-1"), register("n2", "web-2"), register("n2", "db-1"), set("app/quiet", ""))
				quiet := slices.DeleteFunc(s.events(Query{}, nil), func(e api.HistoryEvent) bool { return e.Name == "web-1" })
				for i := range 600 {
					s.commit(agent, tt.noise(i))
					s.flush()
					if must(t, s.trim()); s.file.len() > int64(s.cfg.MaxBytes) {
						t.Fatalf("the file has %d bytes", s.file.len())
					}
				}
				if events := s.events(Query{Limit: 1}, nil); len(events) > 5 || events[len(events)-1].Action == api.ActionGap && events[len(events)-2].Action == api.ActionGap {
					t.Errorf("limit 1:\n%s", describe(events))
				}
				for _, limit := range []int{10_000, 20} {
					events := s.events(Query{Limit: limit}, nil)
					got := describe(events)
					for _, want := range append(strings.Split(describe(quiet), "\n"), tt.gap) {
						if !strings.Contains(got, want) || len(events) > limit+2 || events[len(events)-1].Index != s.state.Applied() {
							t.Fatalf("limit %d: want %q and the newest event:\n%s", limit, want, got)
						}
					}
				}
			})
		})
	}
}

func TestOldEventsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, t.TempDir())
		go s.Run(t.Context())
		s.commit(nil, set("old", ""))
		time.Sleep(4 * 24 * time.Hour)
		s.commit(nil, set("new", ""))
		time.Sleep(4 * 24 * time.Hour)
		h, err := s.Events(Query{Limit: 9}, &Reader{})
		stored, _ := os.ReadFile(filepath.Join(s.dir, fileName))
		if err != nil || describe(h.Events) != "key new: created" || time.Since(h.Begins) != s.cfg.MaxAge || bytes.Contains(stored, []byte("old")) {
			t.Errorf("%+v, %v\n%s", h, err, stored)
		}
	})
}

func TestDamagedFile(t *testing.T) {
	const damaged, missed = "cluster: gap | the file of the history is damaged here\n", "cluster: gap | s1 recorded nothing since 2000-01-01T00:00:01Z\n"
	for name, tt := range map[string]struct {
		damage func(data []byte) []byte
		want   string
	}{
		"none":              {func(b []byte) []byte { return b }, "key a: created\nkey b: created\n"},
		"one bit flipped":   {func(b []byte) []byte { b[40] ^= 1; return b }, damaged + "key b: created\n"},
		"an unfinished end": {func(b []byte) []byte { return append(b, b[:60]...) }, "key a: created\nkey b: created\n"},
		"cut":               {func(b []byte) []byte { return b[:len(b)-9] }, "key a: created\n" + missed},
		"zeroed":            {func(b []byte) []byte { return make([]byte, len(b)) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t, t.TempDir())
				for _, key := range []string{"a", "b"} {
					s.commit(nil, set(key, ""))
					s.flush()
				}
				path, saved := filepath.Join(s.dir, fileName), s.state.Snapshot()
				data, err := os.ReadFile(path)
				must(t, err)
				must(t, os.WriteFile(path, tt.damage(data), 0o600))
				s.open()
				s.load(saved)
				s.commit(nil, set("c", ""))
				s.expect(Query{}, nil, tt.want+"key c: created")
			})
		})
	}
}

func TestEventsWaitForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, t.TempDir())
		path := filepath.Join(s.dir, fileName)
		must(t, os.Mkdir(path, 0o700))
		s.commit(nil, set("a", ""))
		s.expect(Query{}, nil, "key a: created")
		if !strings.Contains(s.lines.String(), "cannot write the history") {
			t.Errorf("no warning: %s", &s.lines)
		}
		must(t, os.Remove(path))
		s.Sync()
		s.open()
		s.expect(Query{}, nil, "key a: created")
	})
}

func TestAnotherLogInTheSameDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, t.TempDir())
		s.commit(nil, set("a", ""), set("b", ""))
		s.Sync()
		s.open()
		s.commit(nil, set("c", ""))
		s.expect(Query{}, nil, "key a: created\nkey b: created\ncluster: gap | s1 recorded nothing since 2000-01-01T00:00:01Z\nkey c: created")
	})
}

func (s *server) fill(ctx context.Context, from ...*server) {
	s.Fill(ctx, Peers{
		Addresses: func() []string { return []string{"0", "1"}[:len(from)] },
		Export: func(_ context.Context, address string, after, through uint64) (io.ReadCloser, error) {
			events, err := from[address[0]-'0'].Export(after, through)
			return io.NopCloser(bytes.NewReader(events)), err
		},
	})
}

func changeLine(t *testing.T, path string) {
	data, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, bytes.Replace(data, []byte(`"Name":"c"`), []byte(`"Name":"x"`), 1), 0o600))
}

// A new server that applies the whole log sees long pauses before elections. The others know what these were.
func TestNewServerCopiesElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		witness, fresh := newServer(t, ""), newServer(t, "")
		for term, withoutLeader := range []time.Duration{0, 0, time.Minute} {
			time.Sleep(time.Hour)
			witness.Confirm(time.Now())
			witness.Confirm(time.Now().Add(-time.Hour)) // a leader that has just stepped down last followed one long ago
			time.Sleep(withoutLeader)
			witness.Follow("n1", uint64(term+1))
			witness.commit(nil, set("k", fmt.Sprint(term)))
			witness.flush()
			witness.log[term].Term = uint64(term + 1)
		}
		fresh.state.ApplyAll(witness.log)
		fresh.Follow("n1", 3)
		go fresh.fill(t.Context(), witness)
		time.Sleep(time.Minute)
		want := describe(witness.events(Query{}, nil))
		if fresh.expect(Query{}, nil, want); strings.Count(want, "gap") != 1 {
			t.Errorf("want one gap:\n%s", want)
		}
	})
}

func TestDamageIsRepairedFromAnotherServer(t *testing.T) {
	for name, damage := range map[string]func(t *testing.T, s *server, path string){
		"deleted": func(t *testing.T, s *server, _ string) { must(t, os.RemoveAll(s.dir)) },
		"emptied": func(t *testing.T, _ *server, path string) { must(t, os.Truncate(path, 0)) },
		"changed while running": func(t *testing.T, s *server, path string) {
			changeLine(t, path)
			s.events(Query{}, nil)
		},
		"changed while stopped": func(t *testing.T, s *server, path string) {
			changeLine(t, path)
			s.open()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, other := newServer(t, t.TempDir()), newServer(t, "")
				for _, key := range strings.Fields("a b c d") {
					s.commit(deploy, set(key, ""))
					s.flush()
				}
				other.state.ApplyAll(s.log)
				damage(t, s, filepath.Join(s.dir, fileName))
				s.Sync()
				go s.fill(t.Context(), other)
				time.Sleep(time.Minute)
				s.expect(Query{}, nil, describe(other.events(Query{}, nil)))
				if !strings.Contains(s.lines.String(), "another server may have") {
					t.Errorf("no warning: %s", &s.lines)
				}
			})
		})
	}
}

// A server that lagged and a new one copy what they lack from the one server that has it.
func TestFill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, lagging, fresh := newServer(t, ""), newServer(t, t.TempDir()), newServer(t, "")
		leader.commit(deploy, register("n1", "web-1"), register("n1", "web-2"))
		lagging.state.ApplyAll(leader.log)
		leader.commit(deploy, maintain("n1", "web-1", "kernel"), set("a", ""))
		inGap := time.Now()
		leader.commit(deploy, &command.Deregister{Node: "n1", ServiceID: "web-1"})
		snapshot := leader.state.Snapshot()
		leader.commit(deploy, set("b", ""))
		for _, s := range []*server{lagging, fresh} {
			s.load(snapshot)
			s.state.ApplyAll([]state.LogEntry{leader.log[len(leader.log)-1]})
		}
		lagging.expect(Query{Since: inGap}, nil, `
			cluster: gap | s1 caught up from a snapshot. The next events show only the net changes
			instance web n1 web-1: deregistered
			key b: created | by d1`)
		if _, past := lagging.instancesAt(inGap); len(past.Doubts) != 1 {
			t.Errorf("doubts: %q", past.Doubts)
		}
		go lagging.fill(t.Context(), fresh, leader)
		go fresh.fill(t.Context(), lagging, leader)
		time.Sleep(time.Minute)
		for _, s := range []*server{lagging, fresh} {
			s.expect(Query{}, nil, describe(leader.events(Query{}, nil)))
			if _, past := s.instancesAt(inGap); len(past.Doubts)+len(s.spans()) > 0 || past.Instances[0].Status != maintenance {
				t.Errorf("%+v, missing %v", past, s.spans())
			}
		}
	})
}

// BenchmarkWrites compares the cost of applying a write without and with a timeline.
func BenchmarkWrites(b *testing.B) {
	for _, load := range []string{"keys", "checks"} {
		for _, recorded := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/recorded=%t", load, recorded), func(b *testing.B) {
				s := newServer(b, b.TempDir())
				if s.cfg.Leads = func() bool { return false }; !recorded {
					s.state = state.New()
				}
				s.state.ApplyAll([]state.LogEntry{{Index: 1, Command: register("n1", "web-1")}, {Index: 2, Command: register("n2", "web-2")}})
				by := deploy.Encode()
				for i := 0; b.Loop(); i++ {
					c := set(fmt.Sprint("k/", i%10_000), fmt.Sprint(i))
					if load == "checks" {
						c = status("n1", "web-1", []catalog.Status{catalog.Critical, catalog.Passing}[i%2], "")
					}
					s.state.ApplyAll([]state.LogEntry{{Index: uint64(i + 3), Command: c, Time: time.Now(), Author: by}})
					if i%8000 == 0 {
						s.flush()
					}
				}
			})
		}
	}
}

// BenchmarkFullFile measures what scans a file of the default size: 100 services with 10 flapping instances each.
func BenchmarkFullFile(b *testing.B) {
	s := newServer(b, b.TempDir())
	for i := 0; s.file.len() < int64(s.cfg.MaxBytes); i++ {
		on, id := fmt.Sprint("n", i%10), fmt.Sprint("s", i/10%100, "-", i%10)
		c := status(on, id, []catalog.Status{catalog.Passing, catalog.Critical}[i/1000%2], "connection refused")
		if i < 1000 {
			c = register(on, id)
		}
		if s.state.ApplyAll([]state.LogEntry{{Index: uint64(i + 1), Command: c, Time: time.Now()}}); i%1000 == 0 {
			s.flush()
		}
	}
	b.Run("open", func(b *testing.B) {
		for b.Loop() {
			Open(s.cfg)
		}
	})
	for name, q := range map[string]Query{"one service": {Service: "s1"}, "everything": {}} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				s.events(q, nil)
			}
		})
	}
}
