package consensus

import (
	"errors"
	"io"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

func TestReadHello(t *testing.T) {
	long := strings.Repeat("i", MaxIDLength)
	for _, tc := range []struct {
		name, sent, id string
		err            error
	}{
		{"an id", string(encodeHelloV1("me")) + "rest", "me", nil},
		{"the longest", string(encodeHelloV1(long)), long, nil},
		{"nothing", "", "", io.EOF},
		{"cut short", "\xa1\x03me", "", io.ErrUnexpectedEOF},
		{"no length", "\xa1", "", io.EOF},
		{"something else", "\x16\x03\x01", "", errNoHello},
	} {
		if id, err := readHello(strings.NewReader(tc.sent)); id.to != tc.id || !errors.Is(err, tc.err) {
			t.Errorf("%s: %q, %v", tc.name, id.to, err)
		}
	}
}

// Servers that come back at one another's addresses are taken for themselves, and the
// configuration can be brought in line with where they are.
func TestMembersExchangeAddresses(t *testing.T) {
	notUnderRace(t)
	for _, tc := range []struct {
		name  string
		moved []int // these members take the address of the next one in the list
		found bool  // whether members can tell where another is now
	}{
		{"two, and raft has to do with what it has", []int{1, 2}, false},
		{"all, each found by its id", []int{0, 1, 2}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			now := map[string]string{} // written while no member runs
			c := newCluster(t, func(cfg *Config) {
				if tc.found {
					cfg.Locate = func(id string) string { return now[id] }
				}
			})
			for range 3 {
				c.add(t.TempDir())
			}
			c.bootstrap()
			c.put(nil, "formed")
			for _, m := range c.members {
				now[m.cfg.ID] = m.cfg.Address
			}
			for _, m := range c.members {
				if err := m.Close(); err != nil {
					t.Fatal(err)
				}
			}
			for i, at := range tc.moved {
				c.members[at].cfg.Address = now[c.members[tc.moved[(i+1)%len(tc.moved)]].cfg.ID]
			}
			for _, m := range c.members {
				now[m.cfg.ID] = m.cfg.Address
			}
			for _, m := range c.members {
				c.start(m)
			}
			c.put(nil, "exchanged")

			leader := c.leader()
			for _, m := range c.members {
				if err := leader.AddServer(t.Context(), Server{ID: m.cfg.ID, Address: PlaceholderAddress(m.cfg.ID)}); err != nil {
					t.Fatal(err)
				}
			}
			for _, s := range c.servers() {
				if err := leader.AddServer(t.Context(), s); err != nil {
					t.Fatal(err)
				}
			}
			c.put(nil, "in line")
			c.expect(c.members, "formed", "exchanged", "in line")
			until(t, "all confirm where they are", func() bool {
				for _, s := range leader.Servers() {
					for _, m := range c.members {
						if s.ID == m.cfg.ID && (s.Address != m.cfg.Address || !s.Voter) {
							return false
						}
					}
				}
				return true
			})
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

// A peer that is not the one that was meant is as good as dead: nothing of a message reaches it.
func TestMessageForAnotherMember(t *testing.T) {
	c := form(t, 1, nil)
	only := c.members[0]
	stranger := c.add("")
	if err := only.AddServer(t.Context(), Server{ID: id(7), Address: stranger.cfg.Address}); err != nil {
		t.Fatal(err)
	}
	until(t, "the refusal is logged", func() bool { return strings.Contains(stranger.log.String(), "it is meant for server") })
	if stranger.HasState() {
		t.Error("the stranger has taken what was meant for another")
	}
}
