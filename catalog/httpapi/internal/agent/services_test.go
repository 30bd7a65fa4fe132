package agent

import (
	"testing"
	"time"
)

func TestRoundDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second: "0s", 0: "0s", 4 * time.Millisecond: "0s", 123456 * time.Microsecond: "120ms",
		9994 * time.Millisecond: "9.99s", 10400 * time.Millisecond: "10s", time.Hour: "1h0m0s",
	} {
		if got := roundDuration(d); got != want {
			t.Errorf("%v: %q, want %q", d, got, want)
		}
	}
}
