package view

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/state"
)

// A copy at index 5 has been cut off for longer than MaxStale. The feeds are those that a server of any release sends.
func TestAReturningCopyIsCurrentOnlyOnceItHasCaughtUp(t *testing.T) {
	sixth := state.LogEntry{Index: 6, Command: registration(6)}

	for _, c := range []struct {
		name  string
		feed  *script
		ready bool
	}{
		{"it has missed nothing", scripted().status(5, 5, true), true},
		{"the changes have not come yet", scripted().status(5, 6, true), false},
		{"the server was still loading at first", scripted().status(5, 0, false).status(5, 6, true), false},
		{"only some have come", scripted().status(5, 7, true).steps(5, 6, sixth), false},
		{"all have come", scripted().status(5, 6, true).steps(5, 6, sixth).status(6, 6, true), true},
		{"the server is always ahead", scripted().status(5, 6, true).steps(5, 6, sixth).status(6, 9, true), true},
	} {
		synctest.Test(t, func(t *testing.T) {
			feeds := make(chan *script, 1)
			feeds <- scripted().status(0, 5, true).snapshot(5, persistedOf(t, filled(t, 5))).status(5, 5, true)
			v := followScripts(t, time.Minute, feeds)

			time.Sleep(2 * time.Minute)
			if s := v.Status(); s.Ready || s.Index != 5 {
				t.Fatalf("%s: after the outage, the copy is %+v", c.name, s)
			}

			feeds <- c.feed
			for began := time.Now(); !v.Status().Connected; time.Sleep(time.Millisecond) {
				if time.Since(began) > time.Minute {
					t.Fatalf("%s: the view does not take the feed", c.name)
				}
			}
			synctest.Wait()

			if s := v.Status(); s.Ready != c.ready {
				t.Errorf("%s: ready is %t at the age of %v", c.name, s.Ready, s.Age)
			}
		})
	}
}

// followScripts runs a View whose feeds play the next script, and then stay silent. Without a script, a feed fails.
func followScripts(t *testing.T, maxStale time.Duration, feeds <-chan *script) *View {
	open := func(ctx context.Context, _ uint64, _ bool) (io.ReadCloser, error) {
		select {
		case next := <-feeds:
			reader, writer := io.Pipe()
			context.AfterFunc(ctx, func() { writer.Close() })
			go writer.Write(next.b)
			return reader, nil
		default:
			return nil, io.ErrClosedPipe
		}
	}

	v, err := New(Config{Open: open, MaxStale: maxStale, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	go v.Run(t.Context())
	return v
}

func TestAReturningCopyBecomesCurrentUnderSteadyChanges(t *testing.T) {
	for name, noDigests := range map[string]bool{"with digests": false, "without digests": true} {
		synctest.Test(t, func(t *testing.T) {
			source := filled(t, 5)
			a := newServer("a", source)
			a.noDigests = noDigests
			v, _, stop := following(t, Config{MaxStale: 3 * time.Second}, a)
			defer stop()

			changeFor := func(duration time.Duration) {
				for began := time.Now(); time.Since(began) < duration; time.Sleep(20 * time.Millisecond) {
					add(t, source, registration(int(source.Applied())))
				}
			}

			changeFor(time.Second)
			a.set(func(s *server) { s.down = true })
			a.cut()
			changeFor(5 * time.Second)
			if v.Ready() {
				t.Fatalf("%s: the copy is ready during the outage", name)
			}

			a.set(func(s *server) { s.down = false })
			changeFor(2 * maxBackoff)
			if s := v.Status(); !s.Ready || s.Age > 2*heartbeat {
				t.Errorf("%s: after its return, the copy is %+v", name, s)
			}
		})
	}
}
