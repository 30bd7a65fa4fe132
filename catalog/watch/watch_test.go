package watch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// source stands in for an agent. Its methods are called in one synctest bubble.
type source struct {
	mu      sync.Mutex
	body    string
	index   uint64
	err     error
	changed chan struct{}
	reads   int
}

func (s *source) set(index uint64, body string) {
	s.mu.Lock()
	s.index, s.body = index, body
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()
	synctest.Wait()
}

func (s *source) read(ctx context.Context, _ Request, index uint64) ([]byte, uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	if s.err != nil {
		return nil, 0, s.err
	}
	for index != 0 && s.index <= index {
		changed := s.changed
		s.mu.Unlock()
		timedOut := false
		select {
		case <-changed:
		case <-ctx.Done():
		case <-time.After(45 * time.Second):
			timedOut = true
		}
		s.mu.Lock()
		if ctx.Err() != nil {
			return nil, 0, ctx.Err()
		}
		if timedOut {
			break
		}
	}
	return []byte(s.body), s.index, nil
}

func (s *source) recover() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = nil
}

// runWatch runs a watch while f runs, and returns what the handler received.
func runWatch(t *testing.T, s *source, kind, file string, handle func() error, f func()) (got []string, err error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s.changed = make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		w := Watch{
			Plan: Plan{Type: kind, Fresh: kind == "event"}, Read: s.read, File: file, Debounce: 100 * time.Millisecond,
			Handle: func(_ context.Context, index uint64, data json.RawMessage) error {
				got = append(got, fmt.Sprintf("%d %s", index, data))
				if handle != nil {
					return handle()
				}
				return nil
			},
			Damaged: func(err error) { got = append(got, "damaged: "+err.Error()) },
			Failed: func(err error, times int) error {
				got = append(got, fmt.Sprintf("%v (%d)", err, times))
				return nil
			},
		}
		ended := make(chan struct{})
		go func() { defer close(ended); err = w.Run(ctx) }()
		synctest.Wait()
		f()
		cancel()
		<-ended
	})
	return got, err
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if g, w := strings.Join(got, "\n"), strings.Join(want, "\n"); g != w {
		t.Errorf("handled:\n%s\nwant:\n%s", g, w)
	}
}

func settle() { time.Sleep(time.Second); synctest.Wait() }

// The handler runs for the initial data and once per change, but not if only the index changes.
func TestRun(t *testing.T) {
	s := &source{index: 5, body: `["a"]`}
	got, err := runWatch(t, s, "nodes", "", nil, func() {
		settle()
		s.set(6, `["a"]`) // only the index changes
		settle()
		s.set(7, `["b"]`)
		s.set(8, `["c"]`) // within the debounce time of index 7
		settle()
		time.Sleep(10 * time.Minute) // reads time out, and nothing happens
		s.set(3, `["d"]`)            // a rebuilt cluster has lower indexes
		time.Sleep(time.Minute)
	})
	if err != nil {
		t.Error(err)
	}
	expect(t, got, `5 ["a"]`, `8 ["c"]`, `3 ["d"]`)
}

// Changes that happen while the handler runs are merged into one.
func TestRunSingleFlight(t *testing.T) {
	s := &source{index: 5, body: `1`}
	got, _ := runWatch(t, s, "nodes", "", func() error { time.Sleep(10 * time.Second); return nil }, func() {
		for i := range 5 {
			s.set(uint64(6+i), fmt.Sprint(6+i))
		}
		time.Sleep(time.Minute)
	})
	expect(t, got, "5 1", "10 10")
}

// After a restart, the handler runs only for changes. A damaged state file is reported.
func TestRunAfterRestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "w")
	run := func(s *source) []string {
		got, _ := runWatch(t, s, "nodes", file, nil, settle)
		return got
	}
	expect(t, run(&source{index: 5, body: `1`}), "5 1")
	expect(t, run(&source{index: 5, body: `1`}))
	expect(t, run(&source{index: 9, body: `1`}))
	expect(t, run(&source{index: 10, body: `2`}), "10 2")
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Error(info, err)
	}
	if err := os.WriteFile(file, []byte("muster-watch 1 00\n{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, run(&source{index: 10, body: `2`}), "damaged: the checksum does not match, or it is of another version", "10 2")
}

// Each event is delivered once, however the list changes. Events from before the first start are never delivered.
func TestRunEvents(t *testing.T) {
	file := filepath.Join(t.TempDir(), "w")
	list := func(ids ...string) string {
		for i, id := range ids {
			ids[i] = fmt.Sprintf(`{"ID":%q}`, id)
		}
		return "[" + strings.Join(ids, ",") + "]"
	}
	s := &source{index: 5, body: list("a")}
	got, _ := runWatch(t, s, "event", file, nil, func() {
		settle()
		s.set(6, list("a", "b"))
		settle()
		s.set(7, list("b", "c", "d"))
		settle()
		s.set(8, list())
		settle()
		s.set(9, list("b", "c", "d"))
		settle()
	})
	expect(t, got, `6 [{"ID":"b"}]`, `7 [{"ID":"c"},{"ID":"d"}]`)
	s = &source{index: 9, body: list("c", "d", "e")}
	got, _ = runWatch(t, s, "event", file, nil, settle)
	expect(t, got, `9 [{"ID":"e"}]`)
}

func TestRunFailures(t *testing.T) {
	s := &source{index: 5, body: `1`, err: errors.New("no agent")}
	got, _ := runWatch(t, s, "nodes", "", nil, func() {
		time.Sleep(3500 * time.Millisecond)
		s.recover()
		time.Sleep(time.Minute)
	})
	expect(t, got, "no agent (1)", "no agent (2)", "no agent (3)", "5 1")
	if s.reads > 10 {
		t.Errorf("read %d times", s.reads)
	}
	failed := errors.New("handler failed")
	if _, err := runWatch(t, &source{index: 5, body: `1`}, "nodes", "", func() error { return failed }, settle); err != failed {
		t.Errorf("ended with %v", err)
	}
	got, _ = runWatch(t, &source{index: 5, body: `1`}, "nodes", filepath.Join(t.TempDir(), "no", "w"), nil, settle)
	if len(got) == 0 || !strings.Contains(got[0], "no such file or directory (1)") {
		t.Errorf("without a directory to keep the index in: %v", got)
	}
}

// After a restart with another token, the same index may have other data.
func TestRunWithAnotherToken(t *testing.T) {
	file := filepath.Join(t.TempDir(), "w")

	got, _ := runWatch(t, &source{index: 5, body: `[]`}, "nodes", file, nil, settle)
	expect(t, got, "5 []")

	got, _ = runWatch(t, &source{index: 5, body: `["a"]`}, "nodes", file, nil, settle)
	expect(t, got, `5 ["a"]`)
}

// A watch that could never see an event does not take the earlier ones for new when it gets a token. Any other watch
// keeps its place.
func TestRunAfterEventsWereHidden(t *testing.T) {
	for _, tt := range []struct {
		name  string
		saved Seen
		want  []string
	}{
		{"0.8.0 has seen no event", Seen{Index: 5}, nil},
		{"0.8.0 has seen an event", Seen{Index: 5, Events: []string{"a"}}, []string{`6 [{"ID":"b"}]`}},
		{"there really was no event", Seen{Index: 5, Readable: true}, []string{`6 [{"ID":"a"},{"ID":"b"}]`}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "w")
			if err := tt.saved.save(file); err != nil {
				t.Fatal(err)
			}

			s := &source{index: 6, body: `[{"ID":"a"},{"ID":"b"}]`, err: ErrHidden}
			got, _ := runWatch(t, s, "event", file, nil, func() {
				settle()
				s.recover()
				settle()
			})
			expect(t, got, tt.want...)
		})
	}
}

// The first read after an upgrade records that the events can be read, although nothing has changed.
func TestRunRecordsThatEventsAreReadable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "w")
	if err := (Seen{Index: 5}).save(file); err != nil {
		t.Fatal(err)
	}

	if _, err := runWatch(t, &source{index: 5, body: `[]`}, "event", file, nil, settle); err != nil {
		t.Fatal(err)
	}
	if seen, err := load(file); err != nil || !seen.Readable {
		t.Errorf("saved %+v, %v", seen, err)
	}
}
