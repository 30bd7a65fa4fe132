package liveness

import (
	"slices"
	"testing"
	"time"
)

const ms = time.Millisecond

var (
	epoch  = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	limits = Limits{Silence: DefaultSilence, Serving: 5 * time.Second, CutOff: 30 * time.Second}
)

func ago(d time.Duration) time.Time { return epoch.Add(-d) }

func was(s State) Verdict { return Verdict{State: s} }

func TestVerdict(t *testing.T) {
	for _, tc := range []struct {
		name string
		node Evidence
		want Verdict
	}{
		{"a lease is enough", Evidence{}, Verdict{State: Alive, Leased: true}},
		{"and outweighs a failed examination", Evidence{Was: was(Alive), Finding: Unreachable}, Verdict{State: Alive, Leased: true}},
		{"and the agent's own doubt", Evidence{Was: was(NotReporting), NoServer: true}, Verdict{State: Alive, Leased: true}},
		{"it revives a node", Evidence{Was: was(Failed)}, Verdict{State: Alive, Leased: true}},
		{"so does a witness", Evidence{Was: was(Failed), LeaseEnd: ago(time.Hour), Reached: ago(ms)}, was(Alive)},
		{"nothing else does", Evidence{Was: Verdict{State: Failed, Since: ago(time.Minute)}, LeaseEnd: ago(time.Hour), Finding: Serving}, Verdict{State: Failed, Since: ago(time.Minute)}},
		{"a new member waits for evidence", Evidence{LeaseEnd: epoch}, was(Unknown)},

		{"a lost lease alone fails no node", Evidence{Was: was(Alive), LeaseEnd: ago(time.Hour)}, was(Alive)},
		{"nor does an examiner that no witness answers", Evidence{Was: was(Alive), LeaseEnd: ago(time.Hour), Finding: Unconfirmed}, was(Alive)},
		{"nothing answers, but not for long", Evidence{Was: was(Alive), LeaseEnd: ago(599 * ms), Finding: Unreachable}, was(Alive)},
		{"nothing answers", Evidence{Was: was(Alive), LeaseEnd: ago(600 * ms), Finding: Unreachable}, Verdict{State: Failed, Since: epoch}},
		{"a ping counts as long as a lease", Evidence{Was: was(Alive), LeaseEnd: ago(time.Hour), Reached: ago(1599 * ms), Finding: Unreachable}, was(Alive)},
		{"and no longer", Evidence{Was: was(NotReporting), LeaseEnd: ago(time.Hour), Reached: ago(1600 * ms), Finding: Unreachable}, Verdict{State: Failed, Since: epoch}},

		{"its instances work", Evidence{Was: was(Alive), LeaseEnd: ago(5599 * ms), Finding: Serving}, was(Alive)},
		{"for too long", Evidence{Was: was(Alive), LeaseEnd: ago(5600 * ms), Finding: Serving}, Verdict{State: Failed, Since: ago(5 * time.Second)}},
		{"or stop", Evidence{Was: was(Alive), LeaseEnd: ago(2600 * ms), Finding: Unreachable}, Verdict{State: Failed, Since: ago(2 * time.Second)}},

		{"an older server may feed it", Evidence{Was: was(Alive), LeaseEnd: ago(time.Hour), Reached: epoch}, was(Alive)},
		{"the servers may have been away themselves", Evidence{LeaseEnd: ago(4 * time.Second), Reached: epoch, NoServer: true}, was(Alive)},
		{"it reaches no server", Evidence{Was: was(Alive), LeaseEnd: ago(5 * time.Second), Reached: epoch, NoServer: true}, was(NotReporting)},
		{"as the last leader knew", Evidence{Was: was(NotReporting), LeaseEnd: epoch, Reached: epoch, NoServer: true}, was(NotReporting)},
	} {
		if got, _ := Decide([]Evidence{tc.node}, Pause{}, limits, epoch); got[0] != tc.want {
			t.Errorf("%s: %+v, want %+v", tc.name, got[0], tc.want)
		}
	}
}

// Clients fall silent together at second 0. Some get a lease again later.
func TestPause(t *testing.T) {
	for _, tc := range []struct {
		name                     string
		silent, leased, failed   int
		cutOff                   time.Duration
		back, backAt, wantFailAt int // -1: never
	}{
		{name: "all clients", silent: 8, cutOff: limits.CutOff, wantFailAt: 31},
		{name: "nine in ten", silent: 9, leased: 1, cutOff: limits.CutOff, wantFailAt: 31},
		{name: "eight in ten", silent: 8, leased: 2, cutOff: limits.CutOff, wantFailAt: 1},
		{name: "only two", silent: 2, cutOff: limits.CutOff, wantFailAt: 1},
		{name: "nodes that failed earlier do not count", silent: 1, leased: 1, failed: 20, cutOff: limits.CutOff, wantFailAt: 1},
		{name: "turned off", silent: 8, wantFailAt: 1},
		{name: "all return", silent: 8, cutOff: limits.CutOff, back: 8, backAt: 25, wantFailAt: -1},
		{name: "the last ones get time to follow", silent: 8, cutOff: limits.CutOff, back: 2, backAt: 10, wantFailAt: 12},
		{name: "but not beyond the limit", silent: 8, cutOff: limits.CutOff, back: 2, backAt: 30, wantFailAt: 31},
	} {
		nodes := slices.Concat(
			slices.Repeat([]Evidence{{Was: was(Alive), LeaseEnd: epoch, Finding: Unreachable}}, tc.silent),
			slices.Repeat([]Evidence{{Was: was(Alive)}}, tc.leased),
			slices.Repeat([]Evidence{{Was: was(Failed), LeaseEnd: ago(time.Hour)}}, tc.failed),
			slices.Repeat([]Evidence{{Was: was(Alive), Server: true}}, 3))
		l, pause, failAt := limits, Pause{}, -1
		l.CutOff = tc.cutOff
		for second := 1; second < 60 && failAt < 0; second++ {
			for i := 0; i < tc.back && second == tc.backAt; i++ {
				nodes[i].LeaseEnd = time.Time{}
			}
			var verdicts []Verdict
			if verdicts, pause = Decide(nodes, pause, l, epoch.Add(time.Duration(second)*time.Second)); verdicts[tc.silent-1].State == Failed {
				failAt = second
			}
		}
		if failAt != tc.wantFailAt {
			t.Errorf("%s: the last one fails at second %d, want %d", tc.name, failAt, tc.wantFailAt)
		}
	}
}

// A new leader has no evidence about anybody. That starts no pause.
func TestNoPauseBeforeAnExamination(t *testing.T) {
	if _, pause := Decide(slices.Repeat([]Evidence{{LeaseEnd: epoch}}, 8), Pause{}, limits, epoch); pause != (Pause{}) {
		t.Errorf("pause %+v", pause)
	}
}

func TestMembersWithoutANodePauseNothingUntilTheyAreHeard(t *testing.T) {
	for state, want := range map[State]bool{Unknown: false, Alive: true} {
		member := Evidence{Was: was(state), Unlisted: true, LeaseEnd: epoch, Finding: Unreachable}

		_, pause := Decide(slices.Repeat([]Evidence{member}, 8), Pause{}, limits, epoch)
		if got := pause.holds(epoch); got != want {
			t.Errorf("silent members in the state %d pause verdicts: %t, want %t", state, got, want)
		}
	}
}
