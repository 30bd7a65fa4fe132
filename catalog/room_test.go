package catalog

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func TestCutText(t *testing.T) {
	until := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	tests := []struct {
		name, text   string
		begins, ends string
	}{
		{"a short text stays", "200 OK", "200 OK", "200 OK"},
		{"an output keeps both ends", "GET /health" + strings.Repeat("x", 4000) + "refused", "GET /health", "refused"},
		{"maintenance keeps its expiry", MaintenanceNotes(strings.Repeat("why ", 500), until), "why", "(until 2030-01-02T03:04:05Z)"},
		{"characters stay whole", "a" + strings.Repeat("€", 500), "a€", "€"},
		{"escapes count", strings.Repeat("<", 60), "<", "<"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			cut := CutText(tt.text)

			if TextBytes(cut) > FreeTextBytes || !utf8.ValidString(cut) {
				t.Errorf("%q takes %d bytes or is not UTF-8", cut, TextBytes(cut))
			}
			if !strings.HasPrefix(cut, tt.begins) || !strings.HasSuffix(cut, tt.ends) {
				t.Errorf("got %q, want it to begin with %q and to end with %q", cut, tt.begins, tt.ends)
			}
			if !StoredAs(tt.text, cut) || StoredAs("other "+tt.text, cut) {
				t.Errorf("%q must stand for its own text, and for none with another beginning", cut)
			}
		})
	}
}
