package agent

import (
	"fmt"
	"runtime/debug"
	"slices"
	"testing"
)

// Servers restart at each other's addresses, as can happen under a container scheduler. They find each other, and raft
// lists their new addresses.
func TestServersExchangeAddresses(t *testing.T) {
	notUnderRace(t)
	t.Parallel()
	for _, tc := range []struct {
		name  string
		moved []string // each takes the address of the next
	}{
		{"two of three", []string{"s2", "s3"}},
		{"all", []string{"s1", "s2", "s3"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 3, 1)
			c.writeKeys("before", 5)
			var dead []*testAgent
			for _, name := range tc.moved {
				dead = append(dead, c.by[name])
			}
			for _, a := range dead {
				c.kill(a)
			}
			for i, a := range dead {
				delete(c.by, a.name)
				s := a.setup
				s.after = dead[(i+1)%len(dead)]
				if got := c.start(s); got.node.ID != a.node.ID {
					t.Fatalf("%s has another id", a.name)
				}
			}
			c.settled()
			c.await("every server is listed where it is", func() error {
				listed := map[string]string{}
				for _, s := range c.leader().node.Replica.Servers() {
					listed[s.ID] = s.Address
				}
				for _, a := range c.servers() {
					if listed[a.node.ID] != a.node.RaftAddr.String() {
						return fmt.Errorf("%s is at %s, listed at %s", a.name, a.node.RaftAddr, listed[a.node.ID])
					}
				}
				return nil
			})
			c.writeKeys("after", 5)
			c.keysAre("before", 5)
			c.keysAre("after", 5)
			c.equal()
		})
	}
}

// skipUnderRace skips tests that change the address of a running raft member. raft 1.8.0 then reads the follower's ID
// without its lock (updateLastAppended). That is harmless, because the ID does not change.
func notUnderRace(t *testing.T) {
	t.Helper()
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("raft 1.8.0 has a harmless race of its own here; the run without race detector has this test")
	}
}
