package agent

import (
	"fmt"
	"runtime/debug"
	"slices"
	"testing"
)

// TestServersExchangeAddresses stops servers and starts them at one another's addresses,
// as a scheduler of containers may. They are found, and listed where they are now.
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

// notUnderRace leaves a test that gives running members other addresses to the run without race detector: raft
// 1.8.0 then reads a follower's id without its lock (updateLastAppended), which is the same before and after.
func notUnderRace(t *testing.T) {
	t.Helper()
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("raft 1.8.0 has a harmless race of its own here; the run without race detector has this test")
	}
}
