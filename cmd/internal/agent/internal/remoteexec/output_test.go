package remoteexec

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestOutputLimit(t *testing.T) {
	const notice = "\n(more than 262144 bytes, the rest is left out)\n"
	for _, c := range []struct {
		name   string
		writes []int
		after  string // what follows the first maxOutput bytes
	}{
		{"exactly the limit", []int{maxOutput}, ""},
		{"a write crosses the limit", []int{1, maxOutput, 5}, notice},
		{"a write ends on the limit", []int{maxOutput, 1, 1}, notice},
	} {
		var sent string
		o := &output{put: func(_ context.Context, _ string, text []byte) error {
			if len(text) > chunkSize {
				t.Errorf("%s: a chunk has %d bytes", c.name, len(text))
			}
			sent += string(text)
			return nil
		}}
		for _, n := range c.writes {
			_, _ = o.Write([]byte(strings.Repeat("x", n)))
		}
		o.note("killed")

		err := o.flush(t.Context())
		if err != nil || sent != strings.Repeat("x", maxOutput)+c.after+"killed\n" {
			t.Errorf("%s: sent %d bytes that end with %q: %v", c.name, len(sent), strings.TrimLeft(sent, "x"), err)
		}
	}
}

func TestFailedChunkIsRepeatedUnchanged(t *testing.T) {
	var attempts []string
	o := &output{put: func(_ context.Context, name string, text []byte) error {
		attempts = append(attempts, name+"="+string(text))
		if len(attempts) == 1 {
			return errors.New("the reply is lost")
		}
		return nil
	}}

	for _, text := range []string{"a", "b", ""} {
		_, _ = o.Write([]byte(text))
		_ = o.flush(t.Context())
	}

	if want := []string{"out/00000=a", "out/00000=a", "out/00001=b"}; !slices.Equal(attempts, want) {
		t.Errorf("the attempts are %q, want %q", attempts, want)
	}
}
