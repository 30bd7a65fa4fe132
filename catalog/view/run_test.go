package view

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// lines is a log that is safe for concurrent writes.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

// take returns level, message and servers of each line since the last call.
func (l *lines) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.b.Reset()
	var out []string
	for line := range strings.Lines(l.b.String()) {
		m := regexp.MustCompile(`level=(\w+) msg="(.*?)"(?: server=(\S*))?(?: server_before=(\S*))?`).FindStringSubmatch(line)
		out = append(out, strings.Join(strings.Fields(strings.Join(m[1:], " ")), " "))
	}
	return strings.Join(out, "; ")
}

// A View switches servers, loses all of them, and finds one again.
func TestOutageLogging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := filled(t, 5)
		a, b := newServer("a", state), newServer("b", state)
		var log lines
		_, _, stop := following(t, Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, a, b)
		expect := func(after time.Duration, what, want string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got := log.take(); got != want {
				t.Errorf("%s: %q, want %q", what, got, want)
			}
		}
		expect(time.Second, "at first", "INFO catalog received a")
		a.cut()
		expect(time.Second, "another server", "INFO catalog updates continue b a")
		for _, s := range []*server{a, b} {
			s.set(func(s *server) { s.down = true })
			s.cut()
		}
		expect(4*time.Second, "none for a short time", "")
		expect(time.Minute, "none", "WARN no server sends catalog updates b")
		a.set(func(s *server) { s.down, s.refusesToken = false, true })
		expect(time.Minute, "one refuses the token", "ERROR servers refuse this agent's token, so its DNS gets no catalog updates")
		a.set(func(s *server) { s.refusesToken = false })
		expect(10*time.Second, "one is back", "INFO catalog updates continue a b")
		stop()
		expect(0, "in the end", "")
	})
}

// Three feeds in a row end after their first bytes.
func TestPauseBetweenFeeds(t *testing.T) {
	for _, tc := range []struct {
		end    error
		pauses bool
	}{
		{errors.New("connection reset"), true},
		{ErrBetterServer, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()

			opened := 0
			open := func(context.Context, uint64, bool) (io.ReadCloser, error) {
				if opened++; opened > 3 {
					cancel()
				}
				return io.NopCloser(io.MultiReader(strings.NewReader("muster-view\x00\x01"), iotest.ErrReader(tc.end))), nil
			}
			v, err := New(Config{Open: open, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}

			began := time.Now()
			v.follow(ctx)
			if took := time.Since(began); (took > 0) != tc.pauses {
				t.Errorf("%v: the view paused for %v, want a pause: %t", tc.end, took, tc.pauses)
			}
		})
	}
}
