package inbox

import (
	"bytes"
	"maps"
	"os"
	"testing"
)

// Release 0.4.0 wrote this file, after one event for its agent and one for another node.
func TestReleasedFileKeepsItsBytes(t *testing.T) {
	want := decisions{
		"888d5f5b-2f7f-40e0-888d-5f5b2f7f40eb": {Index: 11, Mine: true},
		"a17affd0-8627-47f4-a17a-ffd0862747f8": {Index: 12, Mine: false},
	}

	reader := newAgent(t)
	released, err := os.ReadFile("testdata/events")
	reader.must(err)
	reader.must(os.WriteFile(reader.cfg.File, released, 0o600)) // load renames a file that it cannot read
	if got := load(reader.cfg); !maps.Equal(got, want) {
		t.Errorf("the file is read as %+v, want %+v", got, want)
	}

	writer := newAgent(t)
	writer.must(writer.inbox.save(want))
	if got, err := os.ReadFile(writer.cfg.File); !bytes.Equal(got, released) {
		t.Errorf("the file is written as %q (%v), want %q", got, err, released)
	}
}
