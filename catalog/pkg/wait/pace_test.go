package wait

import (
	"slices"
	"testing"
	"time"
)

func TestPace(t *testing.T) {
	for name, tc := range map[string]struct{ runs, pauses []time.Duration }{
		"steady runs set the pace":   {[]time.Duration{2, 2, 2, 2}, []time.Duration{0, 0, 20, 20}},
		"two stalls do not":          {[]time.Duration{2, 2, 2, 500, 500, 2}, []time.Duration{0, 0, 20, 20, 20, 20}},
		"nor does one at the start":  {[]time.Duration{500, 2, 2}, []time.Duration{0, 0, 20}},
		"a job that grows does":      {[]time.Duration{2, 5, 5, 5}, []time.Duration{0, 0, 20, 50}},
		"a slow disk meets the most": {[]time.Duration{500, 500, 500, 2}, []time.Duration{0, 0, 100, 20}},
	} {
		pace := Pace{Factor: 10, Max: 100}
		var pauses []time.Duration
		for _, took := range tc.runs {
			pauses = append(pauses, pace.After(took))
		}

		if !slices.Equal(pauses, tc.pauses) {
			t.Errorf("%s: the pauses are %d, want %d", name, pauses, tc.pauses)
		}
	}
}
