package probes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/state"
	"muster/metrics"
)

func TestEveryKindIsRunAndCounted(t *testing.T) {
	m := metrics.New(metrics.Build{})
	m.ExportUnused()
	r := New(Config{Metrics: m.Checks})
	defer r.Close()
	w := httptest.NewRecorder()
	m.Handler(metrics.Health{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for _, k := range catalog.Kinds() {
		if r.kinds[k] == nil {
			t.Errorf("kind %q has no probe in kinds()", k)
		}
		if want := fmt.Sprintf("muster_probe_results_total{kind=%q,status=\"passing\"} 0\n", k); !strings.Contains(w.Body.String(), want) {
			t.Errorf("kind %q is not counted by its name", k)
		}
	}
	for k := range r.kinds {
		if !slices.Contains(catalog.Kinds(), k) {
			t.Errorf("kind %q has no entry in catalog/definition_check.go", k)
		}
	}
}

// scripted returns a probe whose results are given by one letter per call. The last one repeats.
func scripted(results string) probe {
	var calls atomic.Int64
	return func(context.Context, *catalog.CheckDefinition) Result {
		i := min(int(calls.Add(1)), len(results)) - 1
		return Result{Status: letters[results[i]], Output: "saw " + results[i:i+1]}
	}
}

func TestStatusesAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, nil)
		r.stubProbe(scripted("CCC"))
		def := tcpCheck("c", time.Second)
		def.FailuresBeforeCritical = 3
		r.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{"c": catalog.Passing})
		advance(2900 * time.Millisecond)
		want := []report{
			{"c", catalog.Passing, "saw C\n(passing: failure 1 of 3 in a row)", time.Time{}, "", ""},
			{"c", catalog.Passing, "saw C\n(passing: failure 2 of 3 in a row)", time.Time{}, "", ""},
			{"c", catalog.Critical, "saw C", time.Time{}, "", ""},
		}
		got := o.take()
		if len(got) != len(want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		for i := range want {
			if age := time.Since(got[i].seen); age < 0 || age > 3*time.Second {
				t.Errorf("report %d was seen %v ago", i, age)
			}
			got[i].seen = time.Time{}
			if got[i] != want[i] {
				t.Errorf("report %d is %v, want %v", i, got[i], want[i])
			}
		}
		r.Close()
	})
}

func TestReconcile(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*catalog.CheckDefinition) // applied after two failures
		want   string                         // the following reports, one per second
	}{
		{"the same", func(*catalog.CheckDefinition) {}, "critical critical"},
		{"only what people read", func(d *catalog.CheckDefinition) {
			d.Notes, d.Header, d.DeregisterCriticalServiceAfter = "new", map[string][]string{}, time.Hour
		}, "critical critical"},
		{"another target", func(d *catalog.CheckDefinition) { d.TCP = "127.0.0.1:2" }, "passing passing"},
		{"another threshold", func(d *catalog.CheckDefinition) { d.FailuresBeforeCritical = 2 }, "passing critical"},
		{"another kind", func(d *catalog.CheckDefinition) { d.TCP, d.TTL = "", time.Hour }, ""},
		{"no probe any more", func(d *catalog.CheckDefinition) { d.TCP = "" }, ""},
		{"another id", func(d *catalog.CheckDefinition) { d.ID = "other" }, "passing passing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := &recorder{}
				r := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxInitialDelay = time.Nanosecond })
				r.stubProbe(scripted("C"))
				def := tcpCheck("c", time.Second)
				def.FailuresBeforeCritical = 3
				last := map[string]catalog.Status{"c": catalog.Passing, "other": catalog.Passing}
				r.Reconcile([]catalog.CheckDefinition{def}, last)
				advance(1500 * time.Millisecond)
				if got := o.statuses(); got != "passing passing" {
					t.Fatalf("two failures were reported as %q", got)
				}
				c.change(&def)
				r.Reconcile([]catalog.CheckDefinition{def, def}, last)
				advance(1999 * time.Millisecond)
				if got := o.statuses(); got != c.want {
					t.Errorf("then came %q, want %q", got, c.want)
				}
				r.Close()
			})
		})
	}
}

func TestRemovedCheckIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, nil)
		deaf := func(context.Context, *catalog.CheckDefinition) Result {
			<-time.After(5 * time.Second)
			return Result{Status: catalog.Passing, Output: "too late"}
		}
		r.stubProbe(deaf)
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", 10*time.Second)}, nil)
		advance(time.Second)
		r.Reconcile(nil, nil)
		advance(time.Minute)
		if got := o.take(); len(got) > 0 {
			t.Errorf("reported %v", got)
		}
	})
}

func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, s := &recorder{}, &spy{takes: time.Hour}
		r := newRunner(t, o, nil, nil)
		r.stubProbe(s.probe)
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", time.Second), {ID: "t", TTL: time.Second}}, nil)
		advance(600 * time.Millisecond)
		r.Close()
		r.Close()
		if s.running != 0 {
			t.Error("a probe outlived Close")
		}
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("d", time.Second)}, nil)
		advance(time.Minute)
		if got := o.take(); len(got) > 0 {
			t.Errorf("reported after Close: %v", got)
		}
		if err := r.Update("t", catalog.Passing, ""); catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("update after Close: %v", err)
		}
	})
}

func TestPanicsBecomeCritical(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		o := &recorder{}
		r := newRunner(t, o, nil, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		r.stubProbe(func(context.Context, *catalog.CheckDefinition) Result { panic("index out of range") })
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", time.Second)}, nil)
		advance(1900 * time.Millisecond)
		r.Close()
		got := o.take()
		if len(got) != 2 || got[1].status != catalog.Critical || !strings.Contains(got[1].output, "index out of range") {
			t.Errorf("reported %v", got)
		}
		if text := log.String(); !strings.Contains(text, "probe panicked") || !strings.Contains(text, "runner_test.go") {
			t.Errorf("logged %s", text)
		}
	})
}

// When the agent runs out of file descriptors, checks keep their status.
func TestInconclusiveProbeKeepsStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		o := &recorder{}
		r := newRunner(t, o, nil, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		var calls atomic.Int64
		r.stubProbe(func(ctx context.Context, def *catalog.CheckDefinition) Result {
			if n := calls.Add(1); n == 1 || n == 5 {
				return Result{Status: catalog.Passing, Output: ""}
			}
			return errorResult(ctx, "TCP", fmt.Errorf("dial: %w", os.NewSyscallError("socket", syscall.EMFILE)))
		})
		def := tcpCheck("c", time.Second)
		r.Reconcile([]catalog.CheckDefinition{def}, nil)
		advance(9900 * time.Millisecond)
		r.Close()
		if got := o.statuses(); got != "passing passing" {
			t.Errorf("ten probes of which two were conclusive: reported %q", got)
		}
		if n := strings.Count(log.String(), "agent cannot probe"); n != 2 {
			t.Errorf("two rows of blindness were logged %d times:\n%s", n, &log)
		}
	})
}

func TestFailedReportsAreLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		o := &recorder{err: errors.New("disk is full")}
		r := newRunner(t, o, nil, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		r.stubProbe(scripted("P"))
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", time.Second)}, nil)
		for range 2 {
			o.setErr(errors.New("disk is full"))
			advance(5 * time.Second)
			o.setErr(nil)
			advance(5 * time.Second)
		}
		o.setErr(errUnknownCheck("c"))
		advance(5 * time.Second)
		r.Close()

		if strings.Contains(log.String(), "Unknown check") {
			t.Errorf("the last result of a removed check is logged as an error:\n%s", log.String())
		}
		if n := strings.Count(log.String(), "disk is full"); n != 2 {
			t.Errorf("two rows of refusals were logged %d times:\n%s", n, log.String())
		}
	})
}

func TestOutputIsCapped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, nil)
		r.stubProbe(func(context.Context, *catalog.CheckDefinition) Result {
			return Result{Status: catalog.Critical, Output: strings.Repeat("\xffx", 9000)}
		})
		tiny := tcpCheck("tiny", time.Minute)
		tiny.OutputMaxSize, tiny.Status, tiny.FailuresBeforeCritical = 50, catalog.Passing, 2
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("full", time.Minute), tiny}, nil)
		advance(500 * time.Millisecond)
		for _, s := range o.take() {
			want := strings.Repeat("\uFFFDx", catalog.MaxCheckOutput/4)
			if s.id == "tiny" {
				note := "\n(passing: failure 1 of 2 in a row)"
				want = truncate(strings.Repeat("\uFFFDx", 50), 50-len(note)) + note
			}
			if s.output != want {
				t.Errorf("%s: output has %d bytes, ends in %q", s.id, len(s.output), s.output[max(0, len(s.output)-40):])
			}
		}
		r.Close()
	})
}

func TestNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		o := &recorder{}
		r := newRunner(t, o, state.New(), func(cfg *Config) { cfg.MaxInitialDelay = time.Millisecond })
		r.stubProbe(scripted("P"))
		next := func(what, id string, want time.Duration) {
			t.Helper()
			switch got := r.Next(id); {
			case want == 0 && !got.IsZero():
				t.Errorf("%s: next in %v, want not to know", what, got.Sub(start))
			case want > 0 && got.Sub(start).Truncate(time.Millisecond) != want:
				t.Errorf("%s: next in %v, want %v", what, got.Sub(start), want)
			}
		}
		r.Reconcile([]catalog.CheckDefinition{
			tcpCheck("tcp", 10*time.Second), {ID: "ttl", TTL: time.Minute}, {ID: "alias", AliasService: "web"},
		}, nil)
		next("not probed yet", "tcp", 0)
		advance(time.Second)
		next("probed", "tcp", 10*time.Second)
		next("expected", "ttl", time.Minute)
		next("follows", "alias", 0)
		next("unknown", "none", 0)
		advance(11 * time.Second)
		next("probed again", "tcp", 20*time.Second)
		if err := r.Update("ttl", catalog.Passing, ""); err != nil {
			t.Fatal(err)
		}
		next("put off", "ttl", 72*time.Second)
		advance(time.Hour)
		next("expired", "ttl", 0)
		r.Close()
		next("closed", "tcp", 0)
	})
}
