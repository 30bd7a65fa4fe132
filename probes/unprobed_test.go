package probes

import (
	"context"
	"io/fs"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

func TestUnprobedSaysSinceWhenAndWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var atLimit atomic.Bool
		r := newRunner(t, &recorder{}, nil, nil)
		r.stubProbe(func(ctx context.Context, def *catalog.CheckDefinition) Result {
			if atLimit.Load() && def.ID == "db" {
				return errorResult(ctx, "script", &fs.PathError{Op: "fork/exec", Path: "/bin/check", Err: syscall.EAGAIN})
			}
			return Result{Status: catalog.Passing}
		})
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("db", time.Second), tcpCheck("web", time.Second)}, nil)
		advance(3 * time.Second)

		began := time.Now()
		atLimit.Store(true)
		advance(time.Minute)

		got := r.Unprobed("db")
		if after := got.Since.Sub(began); after < 0 || after > time.Second {
			t.Errorf("unprobed since %v after the limit was reached, want the first attempt", after)
		}
		if want := "script: fork/exec /bin/check: " + syscall.EAGAIN.Error(); got.Why != want {
			t.Errorf("the reason is %q, want %q", got.Why, want)
		}
		if n, _ := r.CountUnprobed(); n != 1 {
			t.Errorf("%d checks count as unprobed, want only db", n)
		}

		atLimit.Store(false)
		advance(time.Second)
		left, _ := r.CountUnprobed()
		if got := r.Unprobed("db"); got != (catalog.Unprobed{}) || left != 0 {
			t.Errorf("a probe with a result leaves %v", got)
		}
	})
}
