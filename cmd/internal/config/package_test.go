package config

import (
	"os"
	"regexp"
	"testing"
)

// TestPackagedClientStaysAMember loads the files of the packaged systemd unit, followed by a host's own.
func TestPackagedClientStaysAMember(t *testing.T) {
	unit, err := os.ReadFile("../../../contrib/systemd/muster.service")
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?m)^ExecStart=/usr/bin/muster agent -config-file /usr/share/muster/service.json -config-dir /etc/muster.d `).Match(unit) {
		t.Error("the unit does not read service.json before the host's own files")
	}
	for text, leaves := range map[string]bool{`{}`: false, `{"leave_on_terminate": true}`: true} {
		opts := onHost("10.0.0.5")
		opts.Flags = map[string]any{"data_dir": t.TempDir()}
		opts.Paths = []string{"../../../contrib/package/service.json", write(t, file{"a.json", text})}
		cfg, err := Load(opts)
		if err != nil || cfg.Server || cfg.LeaveOnTerm != leaves {
			t.Errorf("%s: SIGTERM leaves the cluster: %v, want %v (%v)", text, cfg.LeaveOnTerm, leaves, err)
		}
	}
}
