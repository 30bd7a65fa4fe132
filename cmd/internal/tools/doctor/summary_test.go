package doctor

import "testing"

func TestSummary(t *testing.T) {
	fine := Finding{Check: "agent", Level: OK}
	slow := Finding{Check: "disk", Level: Warn}
	wrong := Finding{Check: "config", Level: Fail}
	skipped := Finding{Check: "keyring", Level: Skip}

	for want, found := range map[string][]Finding{
		"Summary: no problem found, 2 ok":                      {fine, fine},
		"Summary: no problem found, 1 ok, 1 skipped":           {fine, skipped},
		"Summary: 1 failure (config), 2 warnings (disk), 1 ok": {slow, fine, wrong, slow},
	} {
		if got := Summary(found); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
