//go:build unix

package switchover

import (
	"os"
	"strings"
	"testing"
)

func TestTheTrialHasTheSandboxOfThePackagedUnit(t *testing.T) {
	packaged, err := os.ReadFile("../../../../contrib/systemd/muster.service")
	if err != nil {
		t.Fatal(err)
	}
	const dropIn = "\n# /etc/systemd/system/muster.service.d/override.conf\n[Unit]\nOnFailure=page.service\n" +
		"[Service]\nSupplementaryGroups=postgres\nExecStartPre=/bin/drain \\\n  now\nProtectHome=\n"

	text, err := trialUnitText(string(packaged)+dropIn, "/run/trial")
	if err != nil {
		t.Fatal(err)
	}

	wantText(t, string(text), "User=muster", "NoNewPrivileges=yes", "ProtectSystem=strict", "RestrictSUIDSGID=yes",
		"SystemCallFilter=~@privileged @resources", "SupplementaryGroups=postgres", "ProtectHome=\n", "consul switch probe")
	for _, unwanted := range []string{"muster agent", "RuntimeDirectory", "Restart", "Watchdog", "notify", "Wants", "OnFailure", "drain", "now"} {
		if strings.Contains(string(text), unwanted) {
			t.Errorf("the trial's unit has %q:\n%s", unwanted, text)
		}
	}
}
