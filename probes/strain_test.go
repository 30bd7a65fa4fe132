package probes

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

func TestStrain(t *testing.T) {
	takes := func(d time.Duration) probe { return (&spy{takes: d}).probe }
	limited := func(context.Context, *catalog.CheckDefinition) Result {
		return Result{Status: catalog.Warning, RateLimited: true}
	}

	for _, c := range []struct {
		name     string
		interval time.Duration
		probe    probe
		want     catalog.Strain
	}{
		{"half a second is cheap enough", 0, takes(500 * time.Millisecond), ""},
		{"a second is not", 0, takes(time.Second), catalog.StrainSlow},
		{"two slow probes may be a start", 0, takes(4 * time.Second), ""},
		{"a rate limit", 0, limited, catalog.StrainRateLimited},
		{"an interval is the user's choice", 2 * time.Second, takes(time.Second), ""},
		{"also with a rate limit", 2 * time.Second, limited, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRunner(t, &recorder{}, nil, nil)
			r.kinds[catalog.KindHTTP] = periodic(10*time.Second, stateless(c.probe))

			def := fastCheck("c")
			def.Interval = c.interval
			r.Reconcile([]catalog.CheckDefinition{def}, nil)
			advance(10 * time.Second)

			if got := r.Strain("c"); got != c.want {
				t.Errorf("%s: %q, want %q", c.name, got, c.want)
			}
		})
	}
}

func TestOutputAdvisesOnARateLimit(t *testing.T) {
	s := serveHTTP(t, false, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusTooManyRequests)
		_, _ = io.WriteString(w, strings.Repeat("x", catalog.MaxCheckOutput))
	})

	for interval, want := range map[time.Duration]bool{0: true, time.Minute: false} {
		res := runProbe(t, openHTTP, catalog.CheckDefinition{HTTP: s.URL, Interval: interval}, longTimeout)

		advises := strings.Contains(truncate(res.Output, catalog.MaxCheckOutput), "exempt the path, or set an interval")
		if advises != want || res.Status != catalog.Warning {
			t.Errorf("interval %v: %s with advice %t, want a warning with advice %t", interval, res.Status, advises, want)
		}
	}
}
