package local

import (
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// For a check with several observers, this node's result is one vote. The node is in sync whatever the aggregate is.
func TestResultWithSeveralObservers(t *testing.T) {
	check := catalog.CheckDefinition{ID: "c", TCP: "10.0.0.1:80", Interval: time.Second, Observers: 3}
	inBubble(t, nil, func(b *fixture) {
		b.addObserver(t, "n2")
		b.addObserver(t, "n3")
		b.addObserver(t, "n1")
		must(t, b.store.Register(svc("a", check), false), b.store.Report("c", catalog.Passing, "mine", time.Now()))
		pause(soon)
		b.want(t, "c", catalog.Critical) // this node is one of three
		b.see(t, "n2", catalog.Critical)
		b.see(t, "n3", catalog.Critical)
		pause(driftDelay)
		before := b.applied()
		pause(10 * time.Minute)
		if n := b.applied() - before; n != 0 {
			t.Errorf("%d commands although nothing is new", n)
		}
		b.want(t, "c", catalog.Critical)
		if got := b.state.Snapshot().Observation("n1", "c", "n1"); got == nil || got.Status != catalog.Passing || got.Output != "mine" {
			t.Errorf("recorded as %+v", got)
		}
		b.see(t, "n2", catalog.Passing)
		b.want(t, "c", catalog.Passing)
		must(t, b.store.Report("c", catalog.Critical, "mine again", time.Now()))
		pause(soon)
		b.want(t, "c", catalog.Critical)

		// The other observers leave, and this node decides again.
		b.Apply(t.Context(), &command.Deregister{Node: "n2"})
		b.Apply(t.Context(), &command.Deregister{Node: "n3"})
		must(t, b.store.Report("c", catalog.Passing, "", time.Now()))
		pause(soon)
		b.want(t, "c", catalog.Passing)
		if strays := b.state.Snapshot().ObservationsBy("n2"); len(strays) != 0 {
			t.Errorf("one who is gone still has a say: %v", strays)
		}
	})
}

// An edit keeps the aggregate status, whatever this node's result and the initial status are.
func TestEditKeepsTheStatusOfObservers(t *testing.T) {
	for name, tc := range map[string]struct {
		observers              int // before the edit
		initial, own, majority catalog.Status
	}{
		"healthy":             {3, "", catalog.Passing, catalog.Passing},
		"failed":              {3, catalog.Passing, catalog.Critical, catalog.Critical},
		"this node dissents":  {3, "", catalog.Critical, catalog.Passing},
		"observers are added": {0, "", catalog.Passing, catalog.Passing},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *fixture) {
				row := func() *catalog.Check { return b.state.Snapshot().Check("n1", "c") }
				for _, node := range []string{"n1", "n2", "n3"} {
					b.addObserver(t, node)
				}
				check := catalog.CheckDefinition{ID: "c", TCP: "10.0.0.1:80", Interval: time.Second, Observers: tc.observers, Status: tc.initial}
				must(t, b.store.Register(svc("a", check), false), b.store.Report("c", tc.own, "", time.Now()))
				pause(driftDelay)
				if tc.observers > 0 {
					b.see(t, "n2", tc.majority)
					b.see(t, "n3", tc.majority)
				}

				check.Observers = 3
				for _, check.Timeout = range []time.Duration{time.Second, 2 * time.Second} {
					must(t, b.store.Register(svc("a", check), false))
					pause(driftDelay)
					b.want(t, "c", tc.majority)
					if got := row().Definition.Timeout; got != check.Timeout {
						t.Errorf("observers get timeout %v, want %v", got, check.Timeout)
					}
				}

				defined := row().DefinedIndex
				check.Notes = "edited"
				must(t, b.store.Register(svc("a", check), false))
				pause(driftDelay)
				if got := row(); got.Notes != check.Notes || got.DefinedIndex != defined {
					t.Errorf("after new notes the check is %+v, want it still defined at %d", got, defined)
				}
				before := b.applied()
				pause(10 * time.Minute)
				if n := b.applied() - before; n != 0 {
					t.Errorf("%d commands although nothing is new", n)
				}
				b.see(t, "n2", catalog.Warning)
				b.see(t, "n3", catalog.Warning)
				b.want(t, "c", catalog.Warning)
			})
		})
	}
}

// addObserver registers a node whose agent is alive and observes.
func (b *fixture) addObserver(t *testing.T, node string) {
	b.Apply(t.Context(), &command.Register{
		Node:   catalog.Node{Name: node, Address: "10.0.0.2", Meta: map[string]string{catalog.MetaObserves: "9"}},
		Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Passing}},
	})
}

// see records an observer's result for check c.
func (b *fixture) see(t *testing.T, observer string, s catalog.Status) {
	t.Helper()
	defined := b.state.Snapshot().Check("n1", "c").DefinedIndex
	res, err := b.Apply(t.Context(), &command.Observe{Node: "n1", CheckID: "c", Observer: observer, Defined: defined, Status: s})
	if err != nil || !res.OK {
		t.Errorf("the result of %s is refused: %v", observer, err)
	}
}
