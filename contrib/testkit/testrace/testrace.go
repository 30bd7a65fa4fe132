// Package testrace tells a test whether it runs under the race detector.
package testrace

import (
	"runtime/debug"
	"slices"
	"testing"
)

// Enabled reports whether the test was built with -race.
func Enabled() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// SkipMovingServers skips a test that changes the address of a running raft member, if the race detector is on. raft
// 1.7.3 then reads the follower's ID without its lock (updateLastAppended). That is harmless, because the ID does not
// change.
func SkipMovingServers(t testing.TB) {
	t.Helper()
	if Enabled() {
		t.Skip("raft 1.7.3 has a harmless data race here; the run without the race detector has this test")
	}
}
