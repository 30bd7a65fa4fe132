package source

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
)

func TestSourceReportsTransitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Set
		began := time.Now()
		b.Add(&fake{spec: Spec{Kind: "containers"}}, slog.Default())
		s := b.handles[0]
		down := errors.New("no such file")
		for _, step := range []struct {
			do      func() bool
			changed bool
			wants   Status
		}{
			{func() bool { return s.MarkStale(down) }, true, Status{Kind: "containers", Since: began, Error: "no such file"}},
			{func() bool { return s.MarkStale(down) }, false, Status{Kind: "containers", Since: began, Error: "no such file"}},
			{func() bool { s.SetName("podman"); return s.MarkCurrent(3) }, true,
				Status{Name: "podman", Kind: "containers", Current: true, Since: began.Add(3 * time.Second), Error: "no such file", Services: 3}},
			{func() bool { return s.MarkCurrent(4) }, false,
				Status{Name: "podman", Kind: "containers", Current: true, Since: began.Add(3 * time.Second), Error: "no such file", Services: 4}},
			{func() bool { return s.MarkStale(errors.New("reset")) }, true,
				Status{Name: "podman", Kind: "containers", Since: began.Add(5 * time.Second), Error: "reset", Services: 4}},
		} {
			time.Sleep(time.Second)
			if changed := step.do(); changed != step.changed {
				t.Errorf("changed %t, want %t at %+v", changed, step.changed, step.wants)
			}
			if got := b.Statuses()[0]; !reflect.DeepEqual(got, step.wants) {
				t.Errorf("got %+v\nwant %+v", got, step.wants)
			}
		}
	})
}

// fake is a source that does one thing when it starts.
type fake struct {
	spec    Spec
	start   func(*Handle)
	changed string
	refusal error
}

func (f *fake) Spec() Spec                   { return f.spec }
func (f *fake) Reload(*Handle) string        { return f.changed }
func (f *fake) Refuse(command.Command) error { return f.refusal }

func (f *fake) Copies(*state.Snapshot, time.Time) []Copy { return []Copy{{Kind: f.spec.Kind}} }

func (f *fake) Run(ctx context.Context, h *Handle) {
	f.start(h)
	<-ctx.Done()
	h.Hide()
}

type noRegistrations struct{}

func (noRegistrations) LoadCopies(string, []catalog.ServiceDefinition, map[string]health.Result) (map[string]error, error) {
	return nil, nil
}

func (noRegistrations) StoppedContainers() []string { return nil }
func (noRegistrations) ForgetContainer(string)      {}

func TestFirstSyncWaitsForLocalSources(t *testing.T) {
	registers := func(h *Handle) { time.Sleep(time.Second); h.Register(nil, nil) }
	fails := func(h *Handle) { time.Sleep(2 * time.Second); h.MarkStale(errors.New("down")) }
	hangs := func(*Handle) {}
	local := Spec{Local: true}
	for name, tc := range map[string]struct {
		sources []*fake
		want    time.Duration
	}{
		"none is local":  {[]*fake{{start: hangs}}, 0},
		"one registers":  {[]*fake{{spec: local, start: registers}}, time.Second},
		"another fails":  {[]*fake{{spec: local, start: registers}, {spec: local, start: fails}}, 2 * time.Second},
		"two are silent": {[]*fake{{spec: local, start: hangs}, {spec: local, start: hangs}}, localTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			var set Set
			for _, f := range tc.sources {
				set.Add(f, slog.Default())
			}
			go set.Run(t.Context(), noRegistrations{})
			began := time.Now()
			if err := set.AwaitLocal(t.Context()); err != nil || time.Since(began) != tc.want {
				t.Errorf("%s: waited %v, want %v; error %v", name, time.Since(began), tc.want, err)
			}
		})
	}
}

func TestSourceOnLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set Set
		owned := errors.New("owned")
		set.Add(&fake{spec: Spec{Kind: "a"}, start: func(*Handle) {}}, slog.Default())
		set.Add(&fake{spec: Spec{Kind: "b", OnLeader: true}, start: func(h *Handle) { h.Show("b") }, changed: "keys", refusal: owned}, slog.Default())
		shown := func(when string, want int) {
			if synctest.Wait(); len(set.Statuses()) != want {
				t.Errorf("%s: %+v", when, set.Statuses())
			}
		}
		go set.Run(t.Context(), nil)
		shown("before a term", 1)
		term, end := context.WithCancel(t.Context())
		go set.Lead(term)
		shown("in a term", 2)
		end()
		shown("after it", 1)
		if changed, err := set.Reload(), set.Refuse(&command.SetKey{}); !slices.Equal(changed, []string{"keys"}) || !errors.Is(err, owned) {
			t.Errorf("a follower reloads %q and refuses with %v", changed, err)
		}
	})
}

func TestAnIdleSourceOnlyReportsCopies(t *testing.T) {
	var s Set
	s.Add(&fake{spec: Spec{Kind: "idle", Idle: true}, start: func(*Handle) { t.Fatal("it runs") }}, slog.Default())
	s.Run(t.Context(), nil)
	if statuses, copies := s.Statuses(), s.Copies(nil); len(statuses) != 0 || len(copies) != 1 {
		t.Errorf("the statuses are %v, and the copies %v", statuses, copies)
	}
}

func TestACopyAmendsAStatus(t *testing.T) {
	ours, its := time.Unix(1, 0), time.Unix(2, 0)
	notes := []Note{{Text: "a node is distrusted"}}
	current, failing := Status{Current: true, Since: ours, Error: "past"}, Status{Since: ours, Error: "own"}
	for name, c := range map[string]struct {
		status Status
		copy   Copy
		want   Status
	}{
		"current":             {current, Copy{}, current},
		"with a note":         {current, Copy{Notes: notes}, Status{Current: true, Since: ours, Error: "past", Notes: notes}},
		"incomplete":          {current, Copy{Error: "refused", Since: its}, Status{Error: "refused", Since: its}},
		"of unknown age":      {current, Copy{Error: "lapsed", Outdated: "old"}, Status{Error: "lapsed", Since: ours}},
		"failing, incomplete": {failing, Copy{Error: "refused", Since: its}, failing},
		"failing, outdated":   {failing, Copy{Error: "lapsed", Outdated: "old", Since: its}, Status{Error: "own", Since: its}},
	} {
		c.copy.Amend(&c.status)
		if !reflect.DeepEqual(c.status, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, c.status, c.want)
		}
	}
}
