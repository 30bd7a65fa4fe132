package terminal

import (
	"encoding/json"
	"os"
	"testing"
)

func TestShortCauseOfRealOutputs(t *testing.T) {
	text, err := os.ReadFile("../../../probes/testdata/outputs.json")
	if err != nil {
		t.Fatal(err)
	}

	var listed []struct{ Name, Output, Cause string }
	if err := json.Unmarshal(text, &listed); err != nil {
		t.Fatal(err)
	}

	for _, row := range listed {
		if got := ShortCause(row.Output); got != row.Cause {
			t.Errorf("%s: got %q, want %q", row.Name, got, row.Cause)
		}
	}
}

func TestRewordFlaky(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"an output", flakyHeader + "\n503\nbody", "flaky, last failure: 503\nbody"},
		{
			"an event that quotes its first line",
			`check "c" warning: relapse: it fails some of its probes. The last error:`,
			`check "c" warning: flaky: it fails some of its probes`,
		},
		{"a user's text", "relapse: 3 patients", "relapse: 3 patients"},
	} {
		if got := RewordFlaky(tt.text); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
