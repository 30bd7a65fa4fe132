package probes

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

// The probe ignores its deadline, like a script on a frozen disk.
func TestAProbeThatCannotBeStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int32
		thaw := make(chan struct{})
		defer close(thaw)

		o := &recorder{}
		r := newRunner(t, o, nil, nil)
		r.stubProbe(func(context.Context, *catalog.CheckDefinition) Result {
			started.Add(1)
			<-thaw
			return Result{Status: catalog.Passing}
		})
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", 10*time.Second)}, map[string]catalog.Status{"c": catalog.Passing})

		advance(11500 * time.Millisecond)
		if got := o.take(); len(got) != 1 || got[0].status != catalog.Critical || !strings.Contains(got[0].output, "cannot be stopped") {
			t.Errorf("after the deadline: %+v", got)
		}

		advance(30 * time.Second)
		if got := o.statuses(); got != "critical critical critical" || started.Load() != 1 {
			t.Errorf("while it hangs: %q by %d probes", got, started.Load())
		}

		thaw <- struct{}{}
		synctest.Wait()
		if got := o.statuses(); got != "" {
			t.Errorf("the outdated result is reported as %q", got)
		}

		thaw <- struct{}{}
		synctest.Wait()
		if got := o.statuses(); got != "passing" {
			t.Errorf("the next probe is reported as %q", got)
		}

		advance(15 * time.Second)
		began := time.Now()
		r.Close()
		if took := time.Since(began); started.Load() != 3 || took > time.Second {
			t.Errorf("Close takes %v, after %d probes", took, started.Load())
		}
	})
}
