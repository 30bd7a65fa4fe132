package view

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// listen starts a feed at the server's index. The result returns the messages of changes since its last call.
func listen(t *testing.T, s *server, to Follower) (received func() []string) {
	near, far := net.Pipe()
	to.Since = s.state.Applied()
	feedTo(t, s, far, to)
	var mu sync.Mutex
	var lines []string
	go func() {
		_ = transcript(near, time.Now(), func(line string) {
			mu.Lock()
			defer mu.Unlock()
			lines = append(lines, line)
		})
	}()
	t.Cleanup(func() { near.Close() })
	synctest.Wait()
	return func() (changes []string) {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		changes, lines = slices.DeleteFunc(lines, func(l string) bool { return !strings.Contains(l, "steps") }), nil
		return changes
	}
}

// feedTo runs a feed until the test ends.
func feedTo(t *testing.T, s *server, w io.Writer, to Follower) {
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.serve(ctx, w, to) }) // the test checks what arrives
	t.Cleanup(func() { cancel(); serving.Wait() })
}

func TestBatchesGrowWithTheLoad(t *testing.T) {
	for _, tt := range []struct {
		followers, changesPerSecond int
		messagesPerSecond           int // at most
		delay                       time.Duration
	}{
		{1, 10, 10, 0},
		{1, 100, 22, minPause},
		{750, 100, 16, 75 * time.Millisecond},
		{1700, 5, 5, 0},
		{1700, 100, 12, maxPause},
		{1700, 1000, 12, maxPause},
	} {
		t.Run(fmt.Sprintf("%d followers, %d changes a second", tt.followers, tt.changesPerSecond), synctestOf(func(t *testing.T) {
			s := newServer("a", filled(t, 3))
			received := listen(t, s, Follower{})
			for range tt.followers - 1 {
				_, leave := s.feeder.subscribe(s)
				defer leave()
			}
			gap, messages := time.Second/time.Duration(tt.changesPerSecond), 0
			var unsent []time.Time
			for i := range 3 * tt.changesPerSecond {
				add(t, s.state, registration(i%100))
				unsent = append(unsent, time.Now())
				for _, line := range received() {
					unsent = unsent[len(strings.Fields(line))-3:]
					if i >= tt.changesPerSecond { // the burst is over
						messages++
					}
				}
				if len(unsent) > 0 && time.Since(unsent[0]) >= tt.delay {
					t.Fatalf("change %d: one is still unsent after %v", i, time.Since(unsent[0]))
				}
				time.Sleep(gap)
			}
			if messages > 2*tt.messagesPerSecond {
				t.Errorf("%d messages in two seconds", messages)
			}
			time.Sleep(2 * time.Second)
			received()
			if add(t, s.state, registration(0)); len(received()) != 1 {
				t.Error("a change after a quiet time was held back")
			}
		}))
	}
}

func TestPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, pulls := newServer("a", filled(t, 3)), make(chan uint64)
		puller, other := listen(t, s, Follower{Pulls: pulls}), listen(t, s, Follower{Pulls: make(chan uint64)})
		expect := func(when, atPuller, atOther string) {
			t.Helper()
			if got, others := strings.Join(puller(), "; "), strings.Join(other(), "; "); got != atPuller || others != atOther {
				t.Errorf("%s: got %q and %q, want %q and %q", when, got, others, atPuller, atOther)
			}
		}
		add(t, s.state, registration(10))
		expect("the first change", "0ms steps 3-4 4", "0ms steps 3-4 4")
		add(t, s.state, registration(11))
		expect("the second change", "", "")
		pulls <- 6
		expect("a pull beyond the source", "0ms steps 4-5 5", "")
		add(t, s.state, &command.SetKey{Key: []byte("k")})
		expect("the pulled index", "0ms steps 5-6", "")
		add(t, s.state, registration(12))
		time.Sleep(burstPause)
		expect("the next batch", "5ms steps 6-7 7", "5ms steps 4-7 5 7")
		add(t, s.state, &command.SetKey{Key: []byte("k")})
		time.Sleep(heartbeat)
		expect("an index that nobody pulls", "500ms steps 7-8", "500ms steps 7-8")
	})
}

// lastWrite remembers the bytes of the last write, without a copy.
type lastWrite struct{ data []byte }

func (w *lastWrite) Write(b []byte) (int, error) { w.data = b; return len(b), nil }

func TestFollowersOfOneLevelShareABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer("a", filled(t, 3))
		var got [3]lastWrite
		for i, level := range []int{catalog.Level, catalog.Level, 1} {
			feedTo(t, s, &got[i], Follower{Since: 3, Level: level})
		}
		synctest.Wait()
		add(t, s.state, registration(10))
		synctest.Wait()
		if first := &got[0].data[0]; kind(*first) != kindChanges || first != &got[1].data[0] || first == &got[2].data[0] {
			t.Errorf("the feeds wrote %p, %p and %p", got[0].data, got[1].data, got[2].data)
		}
	})
}
