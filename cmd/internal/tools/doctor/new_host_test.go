package doctor

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"muster/cmd/internal/config"
)

func TestANewHostGetsTheFirstSteps(t *testing.T) {
	target := Target{Agent: absentAgent(t), HostRoot: t.TempDir(), DefaultDir: filepath.Join(t.TempDir(), "missing")}
	found := Run(t.Context(), target)

	skips := slices.ContainsFunc(found, func(f Finding) bool { return f.Level == Skip })
	if found[0].Level != Fail || found[0].Remedy != setUpRemedy || skips {
		t.Errorf("%v; want a failure that names init and enroll, and no skipped check", found)
	}
}

func TestACrashedAgentWithFilesElsewhereIsToBeStartedFirst(t *testing.T) {
	target := Target{Agent: absentAgent(t), HostRoot: t.TempDir(), DefaultDir: filepath.Join(t.TempDir(), "missing")}
	remedy := Run(t.Context(), target)[0].Remedy

	if !regexp.MustCompile(`^start it.*muster init.*muster enroll`).MatchString(remedy) {
		t.Errorf("the advice is %q; want it to suggest a start first, and then init and enroll", remedy)
	}
}

func TestWhichHostIsNew(t *testing.T) {
	withData := t.TempDir()
	if err := os.MkdirAll(filepath.Join(withData, config.PackageDataDir, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}

	for _, row := range []struct {
		name   string
		change func(*agentInfo)
		want   bool
	}{
		{"the package's empty file", func(*agentInfo) {}, true},
		{"a server by hand", func(c *agentInfo) { c.asService.Server = true }, false},
		{"a client by hand", func(c *agentInfo) { c.asService.Gossip.LAN.Join = []string{"s1"} }, false},
		{"an enrolled host", func(c *agentInfo) { c.asService.Enrolment.Renew = true }, false},
		{"files with a mistake", func(c *agentInfo) { c.asService = nil }, false},
		{"an agent has run", func(c *agentInfo) { c.HostRoot = withData }, false},
		{"an agent runs", func(c *agentInfo) { c.agentErr = nil }, false},
		{"the user has named an address", func(c *agentInfo) { c.DefaultDir = "" }, false},
	} {
		c := agentInfo{
			Target:      Target{HostRoot: t.TempDir(), DefaultDir: configDirWith(t, "")},
			agentErr:    absentAgent(t).Ready(t.Context()),
			configFiles: configFiles{asService: &config.Config{DataDir: config.PackageDataDir}},
		}
		row.change(&c)

		if got := c.isNewHost(); got != row.want {
			t.Errorf("%s: it is new: %t, want %t", row.name, got, row.want)
		}
	}
}
