package timeline

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
)

// Release 0.4.0 wrote this file, while an instance with a priority became late and then prompt.
func TestReleasedFileKeepsItsBytes(t *testing.T) {
	released, err := os.ReadFile("testdata/" + fileName)
	if err != nil {
		t.Fatal(err)
	}

	for text := range bytes.Lines(released) {
		l, intact := parseLine(text)
		if !intact {
			t.Fatalf("a line counts as damaged: %q", text)
		}

		if got, err := encodeAgain(l); err != nil || !bytes.Equal(got, text) {
			t.Errorf("a line is written as %q (%v), want %q", got, err, text)
		}
	}
}

// encodeAgain returns a line without the fields that this build does not read.
func encodeAgain(l line) ([]byte, error) {
	if l.is(positionKind) {
		var at position
		err := json.Unmarshal(l.body, &at)
		return appendPosition(nil, &at), err
	}

	e, err := l.event()
	return appendEvent(nil, &e), err
}
