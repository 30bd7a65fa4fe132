package local

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

func TestCheckState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		start := time.Now()
		stands := func(id string, want catalog.CheckState) {
			t.Helper()
			got, ok := s.Standing(id)
			if !ok || got.Status != want.Status || got.Output != want.Output || !got.Since.Equal(want.Since) || got.OrBefore != want.OrBefore {
				t.Errorf("%s has state %+v (%t), want %+v", id, got, ok, want)
			}
		}
		good := ttl("good")
		good.Status = catalog.Passing
		must(t, s.RegisterCheck(good), s.RegisterCheck(ttl("c")), s.SetMaintenance("", true, "disk", 0))
		stands("good", catalog.CheckState{Status: catalog.Passing, Since: start, OrBefore: true})
		stands("c", catalog.CheckState{Status: catalog.Critical, Since: start, OrBefore: true})
		stands(catalog.NodeMaintenance, catalog.CheckState{Status: catalog.Critical, Since: start, OrBefore: true})

		time.Sleep(time.Minute) // virtual time
		passed := time.Now()
		must(t, s.Report("c", catalog.Passing, "up", passed))
		time.Sleep(time.Minute)
		must(t, s.Report("c", catalog.Passing, "still up", time.Now()))
		stands("c", catalog.CheckState{Status: catalog.Passing, Output: "still up", Since: passed})
		must(t, s.Report("c", catalog.Critical, "down", time.Now()))
		stands("c", catalog.CheckState{Status: catalog.Critical, Output: "down", Since: time.Now()})

		// After a restart the time of the transition is unknown, and the state says that it may be earlier.
		time.Sleep(time.Minute)
		s = open(t, dir)
		stands(catalog.NodeMaintenance, catalog.CheckState{Status: catalog.Critical, Since: time.Now(), OrBefore: true})
		if got, ok := s.Standing("none"); ok {
			t.Errorf("an unknown check has state %+v", got)
		}
	})
}
