package dnsbackend

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"muster/catalog"
)

func TestBrakesAreLogged(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	engaged := 0
	known := map[string]catalog.Brake{}
	for _, tt := range []struct {
		brakes []*catalog.Brake
		want   string
	}{
		{nil, ""},
		{[]*catalog.Brake{{Service: "web", Index: 7, Percent: 50, Failed: 3, Of: 4}}, "DNS keeps them"},
		{[]*catalog.Brake{{Service: "web", Index: 7, Percent: 50, Failed: 3, Of: 4}}, ""},
		{[]*catalog.Brake{{Service: "web", Index: 7, Percent: 50, Failed: 3, Of: 4, Lifted: true}}, "brake off"},
		{[]*catalog.Brake{{Service: "web", Index: 9, Percent: 50, Failed: 3, Of: 4}}, "index=9"},
		{nil, "brake ended"},
	} {
		out.Reset()
		known = logBrakes(known, tt.brakes, log, func() { engaged++ })
		if got := out.String(); tt.want == "" && got != "" || !strings.Contains(got, tt.want) {
			t.Errorf("%v: %q, want %q", tt.brakes, got, tt.want)
		}
	}
	if engaged != 2 {
		t.Errorf("counted %d", engaged)
	}
}
