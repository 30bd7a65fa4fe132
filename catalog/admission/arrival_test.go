package admission

import (
	"io"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

// A message has 30 s to arrive, so 100 bytes a second are enough. It takes the whole share of its sender.
const messageBytes, messageTimeout = 3000, 30 * time.Second

// A sender writes a message, or the start of one.
type sender func(to io.Writer)

// pauses sends half of a message, and the rest after a pause.
func pauses(pause time.Duration) sender {
	return func(to io.Writer) {
		_, _ = to.Write(make([]byte, messageBytes/2))
		time.Sleep(pause)
		_, _ = to.Write(make([]byte, messageBytes/2))
	}
}

// hangs sends a few bytes, and then nothing.
func hangs(to io.Writer) {
	_, _ = to.Write(make([]byte, 50))
	time.Sleep(messageTimeout)
}

// resumes pauses for eight seconds, and then sends at twice the required pace.
func resumes(to io.Writer) {
	time.Sleep(8 * time.Second)
	for range 150 {
		_, _ = to.Write(make([]byte, 20))
		time.Sleep(100 * time.Millisecond)
	}
}

// trickles sends a few bytes in each of 20 seconds.
func trickles(perSecond int) sender {
	return func(to io.Writer) {
		for range 20 {
			time.Sleep(900 * time.Millisecond)
			_, _ = to.Write(make([]byte, perSecond))
		}
	}
}

// upload passes a message through a gate, and returns the code of its error.
func upload(t *testing.T, g *Gate, who Caller, patience time.Duration, send sender) catalog.Code {
	room, err := g.Reserve(t.Context(), who, messageBytes, patience)
	if err != nil {
		return catalog.CodeOf(err)
	}
	defer room.Leave()

	from, to := io.Pipe()
	arrival := room.Receive(from, messageBytes, messageTimeout, func() { to.CloseWithError(os.ErrDeadlineExceeded) })
	defer arrival.Stop()

	go func() {
		defer to.Close()
		send(to)
	}()
	_, err = io.ReadAll(arrival)
	return catalog.CodeOf(err)
}

func TestASlowSenderYieldsOnlyToOthers(t *testing.T) {
	const patience, short, long = 7 * time.Second, 3 * time.Second, 20 * time.Second

	// A rival acts while the sender, greedy, holds its share. The gate has room for two shares.
	type rival func(t *testing.T, g *Gate)
	take := func(t *testing.T, g *Gate, who Caller, patience time.Duration) {
		_, _ = g.Enter(t.Context(), who, messageBytes, patience)
	}
	nobody := func(*testing.T, *Gate) {}
	sameCaller := func(t *testing.T, g *Gate) { take(t, g, greedy, patience) }
	keptOut := func(t *testing.T, g *Gate) {
		take(t, g, Caller{Address: "third"}, 0)
		take(t, g, modest, patience)
	}
	overItsShare := func(t *testing.T, g *Gate) {
		take(t, g, modest, 0)
		take(t, g, modest, patience)
	}
	comesLater := func(t *testing.T, g *Gate) {
		time.Sleep(9 * time.Second)
		keptOut(t, g)
	}
	turnedAway := func(who Caller) rival {
		return func(t *testing.T, g *Gate) {
			take(t, g, modest, 0)
			for range 20 {
				time.Sleep(900 * time.Millisecond)
				take(t, g, who, 0)
			}
		}
	}

	for _, tt := range []struct {
		name  string
		send  sender
		rival rival
		want  catalog.Code
	}{
		{"a long pause while nobody waits", pauses(long), nobody, ""},
		{"a short pause while the same caller waits", pauses(short), sameCaller, ""},
		{"a short pause while another is kept out", pauses(short), keptOut, ""},
		{"a short pause while another is turned away", pauses(short), turnedAway(Caller{Address: "third"}), ""},
		{"a long pause while another waits for its own share", pauses(long), overItsShare, ""},
		{"a long pause while another is refused for its own share", pauses(long), turnedAway(modest), ""},
		{"a long pause that has ended before another is kept out", resumes, comesLater, ""},
		{"fast enough while another is kept out", trickles(200), keptOut, ""},

		{"a long pause while the same caller waits", pauses(long), sameCaller, catalog.Busy},
		{"a long pause while another is kept out", pauses(long), keptOut, catalog.Busy},
		{"a long pause while the same caller is turned away", pauses(long), turnedAway(greedy), catalog.Busy},
		{"a long pause while another is turned away", pauses(long), turnedAway(Caller{Address: "third"}), catalog.Busy},
		{"too slow while another is kept out", trickles(10), keptOut, catalog.Busy},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := &Gate{Size: 2 * messageBytes, PerCaller: messageBytes}
				time.AfterFunc(time.Millisecond, func() { tt.rival(t, g) })

				if got := upload(t, g, greedy, 0, tt.send); got != tt.want {
					t.Errorf("the upload ends with the code %q, want %q", got, tt.want)
				}
				time.Sleep(messageTimeout)
			})
		})
	}
}

func TestAHealthyUploadOutlastsAQueueOfHungOnes(t *testing.T) {
	const patience = 7 * time.Second

	for _, tt := range []struct {
		name   string
		send   sender
		rounds int // how many times the hung uploads fill the gate
	}{
		{"they hang at their start", hangs, 7},
		{"they hang half-way", pauses(messageTimeout), 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := &Gate{Size: messageBytes}

				var hung sync.WaitGroup
				for range tt.rounds {
					hung.Go(func() { upload(t, g, greedy, patience, tt.send) })
				}
				synctest.Wait()

				if got := upload(t, g, greedy, patience, pauses(0)); got != "" {
					t.Errorf("the healthy upload ends with the code %q", got)
				}
				hung.Wait()
				time.Sleep(messageTimeout)
			})
		})
	}
}

func TestASenderIsNotBlamedForASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Gate{Size: messageBytes}
		room, _ := g.Reserve(t.Context(), greedy, messageBytes, 0)
		defer room.Leave()
		go g.Enter(t.Context(), modest, messageBytes, time.Minute)

		from, to := io.Pipe()
		arrival := room.Receive(from, messageBytes, messageTimeout, func() { to.CloseWithError(os.ErrDeadlineExceeded) })
		defer arrival.Stop()

		// The agent does not read for 20 s. The sender then takes half a second to go on.
		time.AfterFunc(20500*time.Millisecond, func() {
			_, _ = to.Write(make([]byte, messageBytes))
			to.Close()
		})
		time.Sleep(20 * time.Second)

		if _, err := io.ReadAll(arrival); err != nil {
			t.Errorf("the sender is dropped: %v", err)
		}
	})
}
