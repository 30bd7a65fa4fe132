package catalog

import "testing"

func TestLineageBranches(t *testing.T) {
	h := Ancestry{Level: 1, Lineage: Lineage{1}}
	for i := range maxOrigins + 3 {
		h = h.Branch(Lineage{byte(i + 2)}, uint64(10*i+10))
	}
	for _, tc := range []struct {
		of    Lineage
		index uint64
		ok    bool
	}{
		{of: Lineage{byte(maxOrigins + 3)}, index: 10*maxOrigins + 30, ok: true},
		{of: Lineage{5}, index: 50, ok: true},
		{of: Lineage{1}}, // dropped from the origins
		{of: h.Lineage},  // a lineage is not its own origin
	} {
		if index, ok := h.From(tc.of); index != tc.index || ok != tc.ok {
			t.Errorf("from %v: %d, %v", tc.of, index, ok)
		}
	}
	if len(h.Origins) != maxOrigins {
		t.Errorf("%d origins are kept", len(h.Origins))
	}
}
