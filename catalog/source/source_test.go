package source

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSourceReportsTransitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Registry
		began := time.Now()
		s, other := b.Add(Containers, ""), b.Add(Consul, "consul")
		down := errors.New("no such file")
		for _, step := range []struct {
			do      func() bool
			changed bool
			wants   Status
		}{
			{func() bool { return s.MarkStale(down) }, true, Status{Kind: Containers, Since: began, Error: "no such file"}},
			{func() bool { return s.MarkStale(down) }, false, Status{Kind: Containers, Since: began, Error: "no such file"}},
			{func() bool { s.SetName("podman"); return s.MarkCurrent(3) }, true,
				Status{Name: "podman", Kind: Containers, Current: true, Since: began.Add(3 * time.Second), Error: "no such file", Services: 3}},
			{func() bool { return s.MarkCurrent(4) }, false,
				Status{Name: "podman", Kind: Containers, Current: true, Since: began.Add(3 * time.Second), Error: "no such file", Services: 4}},
			{func() bool { return s.MarkStale(errors.New("reset")) }, true,
				Status{Name: "podman", Kind: Containers, Since: began.Add(5 * time.Second), Error: "reset", Services: 4}},
		} {
			time.Sleep(time.Second)
			if changed := step.do(); changed != step.changed {
				t.Errorf("changed %t, want %t at %+v", changed, step.changed, step.wants)
			}
			if got := b.All()[0]; got != step.wants {
				t.Errorf("got %+v\nwant %+v", got, step.wants)
			}
		}
		b.Remove(s)
		if all := b.All(); len(all) != 1 || all[0].Name != "consul" {
			t.Errorf("left: %+v", all)
		}
		b.Remove(other)
		b.Remove(other)
		if all := b.All(); len(all) != 0 {
			t.Errorf("left: %+v", all)
		}
	})
}
