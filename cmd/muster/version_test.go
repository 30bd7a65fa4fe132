package main

import (
	"encoding/json"
	"runtime/debug"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestDescribeBuild(t *testing.T) {
	const hash, at = "8425c85fb0a94dfe6c1c0f65d6d3b6a3ad9b7be1", "2026-12-23T19:41:00Z"
	checkout := func(version string, modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: "muster", Version: version}, Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: hash}, {Key: "vcs.time", Value: at}, {Key: "vcs.modified", Value: modified}}}
	}
	for _, tt := range []struct {
		name, release, source string
		info                  *debug.BuildInfo
		version, revision     string
	}{
		{"no git", "", "$Format:%H %cI %D$\n", &debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, "0.11.0-dev", ""},
		{"nothing known", "", "", nil, "0.11.0-dev", ""},
		{"checkout without a tag", "", "", checkout("v0.0.0-20261223194100-8425c85fb0a9", "false"), "0.11.0-dev.202612231941+8425c85", "8425c85fb0a9"},
		{"changed checkout", "", "", checkout("v0.0.0-20261223194100-8425c85fb0a9+dirty", "true"), "0.11.0-dev.202612231941+8425c85.dirty", "8425c85fb0a9+changes"},
		{"checkout of a tag", "", "", checkout("v0.2.0", "false"), "0.2.0", "8425c85fb0a9"},
		{"checkout after a tag", "", "", checkout("v0.2.1-0.20261223194100-8425c85fb0a9", "false"), "0.2.1-0.20261223194100-8425c85fb0a9", "8425c85fb0a9"},
		{"archive", "", hash + " 2026-12-23T20:41:00+01:00 HEAD -> main, origin/main\n", nil, "0.11.0-dev.202612231941+8425c85", "8425c85fb0a9"},
		{"archive of a tag", "", hash + " " + at + " HEAD -> main, tag: latest, tag: v0.2.0-rc.1, origin/main\n", nil, "0.2.0-rc.1", "8425c85fb0a9"},
		{"archive of a release and its candidate", "", hash + " " + at + " tag: v0.2.0-rc.1, tag: v0.2.0\n", nil, "0.2.0", "8425c85fb0a9"},
		{"archive without names", "", hash + " " + at + " \n", nil, "0.11.0-dev.202612231941+8425c85", "8425c85fb0a9"},
		{"set by a packager", "v0.3.0", hash + " " + at, nil, "0.3.0", "8425c85fb0a9"},
	} {
		if got := describeBuild(tt.release, tt.source, tt.info); got.Version != tt.version || got.Revision != tt.revision {
			t.Errorf("%s: version %q, revision %q, want %q and %q", tt.name, got.Version, got.Revision, tt.version, tt.revision)
		}
	}
}

func TestVersion(t *testing.T) {
	want := readBuildInfo()
	for _, args := range []string{"version", "-v", "--version"} {
		stdout, stderr, code := consoletest.Run(t, program, "", nil, args)
		if code != 0 || stderr != "" || !strings.HasPrefix(stdout, "muster v"+want.Version+"\n") || !strings.HasSuffix(stdout, "Protocol 1\n") {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q", args, code, stdout, stderr)
		}
	}
	stdout, _, _ := consoletest.Run(t, program, "", nil, "version", "-format=json")
	var got buildInfo
	if err := json.Unmarshal([]byte(stdout), &got); err != nil || got != want || got.RPC.Max != 1 {
		t.Errorf("%s: %v", stdout, err)
	}
}

func TestVersionUnderTheNameConsul(t *testing.T) {
	var out strings.Builder
	code := program.Run(t.Context(), []string{"/usr/local/bin/consul", "--version"}, nil, &out, &out, func(string) string { return "" })
	if code != 0 || !strings.HasPrefix(out.String(), "Consul v1.22.0\nmuster v") {
		t.Errorf("exit code %d, %q. With another version, Ansible installs Consul again on every host", code, out.String())
	}
}
