package watch

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// story runs a watch as an agent does, through the steps of a test.
type story struct {
	t      *testing.T
	source source
	plan   Plan
	file   string

	handler func(ctx context.Context) error
	runs    int
	last    *LastRun
	stop    func()
}

func (s *story) start() {
	s.last = new(LastRun)
	w := Watch{
		Plan: s.plan, Read: s.source.read, File: s.file, LastRun: s.last, Debounce: 100 * time.Millisecond,
		Handle: func(ctx context.Context, _ uint64, _ json.RawMessage) error {
			s.runs++
			return s.handler(ctx)
		},
		Damaged: func(err error) { s.t.Errorf("the file is damaged: %v", err) },
		Failed:  func(error, int) error { return nil },
	}

	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan error)
	go func() { ended <- w.Run(ctx) }()

	s.stop = func() {
		cancel()
		if err := <-ended; err != nil {
			s.t.Errorf("the watch has ended with %v", err)
		}
	}
}

// do takes a step, and lets an hour pass, in which a timer would show.
func (s *story) do(step string) {
	fail := func(context.Context) error { return errors.New("exit code 1") }

	switch step {
	case "start":
		s.start()
	case "restart":
		s.stop()
		s.start()
	case "reload":
		s.last.Repeat()
	case "change":
		s.source.set(s.source.index+1, `[{"ID": "second"}]`)
	case "servers go":
		s.source.mu.Lock()
		s.source.err = errors.New("no leader")
		s.source.mu.Unlock()
	case "servers return":
		s.source.recover()
	case "repair":
		s.handler = func(context.Context) error { return nil }
	case "break":
		s.handler = fail
	case "hang":
		s.handler = func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
	case "reload from the handler":
		s.handler = func(ctx context.Context) error {
			s.last.Repeat()
			return fail(ctx)
		}
	default:
		s.t.Fatalf("unknown step %q", step)
	}

	time.Sleep(time.Hour)
	synctest.Wait()
}

func TestWhichRunsAreRepeated(t *testing.T) {
	const catalogTypes = "service services nodes checks"
	const orderTypes = "key keyprefix event"

	for _, tt := range []struct {
		name, types, steps string
		runs               int
		failed             bool
	}{
		{"nothing retries on a timer", catalogTypes, "break, start", 1, true},
		{"a reload repeats a failed run", catalogTypes, "break, start, repair, reload", 2, false},
		{"so does a restart", catalogTypes, "break, start, repair, restart", 2, false},
		{"each of them repeats it once", catalogTypes, "break, start, reload, restart, reload", 4, true},
		{"a successful run is not repeated", catalogTypes, "repair, start, reload, restart", 1, false},
		{"nor is a failed one that a change has made good", catalogTypes, "break, start, repair, change, reload, restart", 2, false},
		{"nor one that has died with its agent", catalogTypes, "hang, start, repair, restart, reload", 1, false},
		{"even if it was a repetition", catalogTypes, "break, start, hang, reload, repair, restart", 2, false},
		{"a handler cannot repeat itself", catalogTypes, "reload from the handler, start, reload", 2, true},
		{"a repetition waits for the servers", catalogTypes, "break, start, servers go, repair, restart, servers return", 2, false},

		{"an order is never repeated, and its failure stays known", orderTypes, "break, start, reload, restart, restart", 1, true},
		{"the next order ends that failure", orderTypes, "break, start, repair, change, restart", 2, false},
	} {
		for kind := range strings.FieldsSeq(tt.types) {
			t.Run(tt.name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := &story{t: t, plan: Plan{Type: kind}, file: filepath.Join(t.TempDir(), "seen")}
					s.source = source{index: 1, body: `[{"ID": "first"}]`, changed: make(chan struct{})}

					for step := range strings.SplitSeq(tt.steps, ", ") {
						s.do(step)
					}
					failure := s.last.Failure()
					s.stop()

					if s.runs != tt.runs {
						t.Errorf("the handler has run %d times, want %d", s.runs, tt.runs)
					}
					if (failure != "") != tt.failed {
						t.Errorf("the failure is %q, want one: %t", failure, tt.failed)
					}
				})
			})
		}
	}
}
