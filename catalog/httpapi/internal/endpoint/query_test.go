package endpoint

import (
	"net/url"
	"testing"
	"time"
)

func TestWaits(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"":      5 * time.Minute,
		"0s":    5 * time.Minute,
		"10s":   10 * time.Second,
		"100ms": 100 * time.Millisecond,
		"10m":   10 * time.Minute,
		"24h":   10 * time.Minute,
	} {
		o, err := (&Request{Query: url.Values{"wait": {text}}}).ReadOptions()
		if err != nil || o.wait != want {
			t.Errorf("wait=%s: %v, %v; want %v", text, o.wait, err, want)
		}
		for range 100 {
			if j := o.jitteredWait(); j < want || j > want+want/16 {
				t.Fatalf("wait=%s: jittered to %v", text, j)
			}
		}
	}
}
