package doctor

import (
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
)

func TestReplication(t *testing.T) {
	if got := evaluateReplication(api.ACLReplication{}); got != nil {
		t.Errorf("without a primary: %v", got)
	}
	for _, tt := range []struct {
		status api.ACLReplication
		level  Level
		text   string
	}{
		{api.ACLReplication{Running: true, Lag: time.Second}, OK, "copied from fra, with a lag of 1s"},
		{api.ACLReplication{Running: true, Skipped: 2}, Warn, "2 tokens, policies or roles of fra collide"},
		{api.ACLReplication{Lag: time.Second}, Warn, "1s behind: no answer yet"},
		{api.ACLReplication{Lag: time.Minute, LastErrorMessage: "no server is known"}, Fail, "1m0s behind: no server is known"},
	} {
		tt.status.Enabled, tt.status.SourceDatacenter = true, "fra"
		if got := evaluateReplication(tt.status); len(got) != 1 || got[0].Level != tt.level || !strings.Contains(got[0].Text, tt.text) {
			t.Errorf("%+v: %v, want %s %q", tt.status, got, tt.level, tt.text)
		}
	}
}
