package rpc

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBreakerSavesUpNoTrials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBreaker()
		d.record("a", false)
		time.Sleep(time.Hour)

		trials := 0
		for d.allow("a") {
			trials++
		}
		if trials != 1 {
			t.Errorf("%d requests try a lost server at once after a quiet hour, want 1", trials)
		}
	})
}
