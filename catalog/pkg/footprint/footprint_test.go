package footprint

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestEveryKindOfFieldCounts(t *testing.T) {
	type part struct{ Text string }
	text := strings.Repeat("x", 10_000)

	for name, value := range map[string]any{
		"a text":              text,
		"escapes":             strings.Repeat("<\x00\"\n", 2000),
		"bytes":               []byte(text),
		"a pointer":           &part{text},
		"a list":              []*part{nil, {text}, {text}},
		"an interface":        struct{ Any any }{part{text}},
		"a map of texts":      map[string]string{text: text},
		"any other map":       map[string][]string{"key": {text, text}},
		"a struct in another": struct{ Part part }{part{text}},
	} {
		encoded, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		if got := Of(value); got < len(encoded)-20 || got > len(encoded)+200 {
			t.Errorf("%s counts as %d bytes, and its JSON has %d", name, got, len(encoded))
		}
	}
}

func TestEmptyTextsTakeMemory(t *testing.T) {
	if got := Of(make([]string, 1000)); got < 8000 {
		t.Errorf("a list of 1,000 empty texts counts as %d bytes", got)
	}
}
