package consensus

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"muster/catalog"
	"muster/catalog/state"
	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

// simulate runs a test in virtual time, so that its timeouts cost nothing and do not depend on the machine's load. The
// clock advances only when all goroutines are blocked, so loops must sleep.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // lets goroutines that wait for a timer end
		test(t)
	})
}

// runSimulated is t.Run in virtual time.
func runSimulated(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { simulate(t, test) })
}

// skipIfShort skips a test that takes long even in virtual time.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

// member is one replica of a test cluster.
type member struct {
	*Replica
	state *state.State
	cfg   Config
	log   *logBuffer
}

// cluster is a set of running or stopped members on one network.
type cluster struct {
	t       testing.TB
	net     *network
	members []*member
	pause   sync.RWMutex                               // held while a member is restarted
	adjust  func(*Config)                              // optional; edits the Config at each start
	stores  func(id string) (*logstore.Backend, error) // optional; replaces the default backend
}

func newCluster(t testing.TB, adjust func(*Config)) *cluster {
	return &cluster{t: t, net: newNetwork(), adjust: adjust}
}

// form returns a writable in-memory cluster of n voters.
func form(t testing.TB, n int, adjust func(*Config)) *cluster {
	t.Helper()
	c := newCluster(t, adjust)
	for range n {
		c.add("")
	}
	c.bootstrap()
	c.put(nil, "formed")
	for _, m := range c.members {
		testwait.Until(t, "all members to be ready", m.Ready)
	}
	return c
}

// stableLeader sets a long heartbeat timeout, for tests that expect no election.
func stableLeader(cfg *Config) { cfg.HeartbeatTimeout = 2 * time.Second }

// put writes keys through the leader, retrying if leadership changes. It ignores leaders in leftOut.
func (c *cluster) put(leftOut []*member, keys ...string) {
	c.t.Helper()
	for _, k := range keys {
		testwait.Until(c.t, "a write of key "+k, func() bool {
			_, err := c.leader(leftOut...).Apply(testwait.Context(c.t), set(k))
			if err != nil && catalog.CodeOf(err) != catalog.Unavailable {
				c.t.Fatal(err)
			}
			return err == nil
		})
	}
}

// id returns the node ID of the i-th member.
func id(i int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", i+1) }

// add starts a new member without state, on disk if dir is not empty.
func (c *cluster) add(dir string) *member {
	c.t.Helper()
	m := &member{log: &logBuffer{}, cfg: Config{Dir: dir, ID: id(len(c.members))}}
	c.members = append(c.members, m)
	c.start(m)
	return m
}

// start starts a member, at its previous address if it had one.
func (c *cluster) start(m *member) {
	c.t.Helper()
	time.Sleep(time.Millisecond) // the names of snapshots and damaged files contain the time
	ln := c.net.listen(m.cfg.Address)
	var err error
	m.cfg.Address, m.cfg.Transport, m.cfg.Logger = ln.address, ln, m.log.logger()
	if c.adjust != nil {
		c.adjust(&m.cfg)
	}
	m.state = state.New()
	if c.stores == nil {
		m.Replica, err = New(m.cfg, m.state)
	} else {
		m.Replica, err = open(m.cfg, m.state, func(hclog.Logger) (*logstore.Backend, error) { return c.stores(m.cfg.ID) })
	}
	if err != nil {
		c.t.Fatal(err)
	}
	run(c.t, m.Replica)
}

// restart closes a member and starts it again with what it has on disk.
func (c *cluster) restart(m *member) {
	c.t.Helper()
	if err := m.Close(); err != nil {
		c.t.Fatal(err)
	}
	c.start(m)
}

// servers returns a configuration with all members as voters.
func (c *cluster) servers() []Server {
	var list []Server
	for _, m := range c.members {
		list = append(list, Server{ID: m.cfg.ID, Address: m.cfg.Address, Voter: true})
	}
	return list
}

func (c *cluster) bootstrap() {
	c.t.Helper()
	list := c.servers()
	for _, m := range c.members {
		// Conflict means that the others have already reached this member.
		if err := m.Bootstrap(list); err != nil && catalog.CodeOf(err) != catalog.Conflict {
			c.t.Fatal(err)
		}
	}
}

// isolate cuts or restores all links of a member.
func (c *cluster) isolate(m *member, cut bool) {
	for _, o := range c.members {
		if o != m {
			c.net.partition(cut, m.cfg.Address, o.cfg.Address)
		}
	}
}

// leader waits for an established leader that is not in leftOut.
func (c *cluster) leader(leftOut ...*member) *member {
	c.t.Helper()
	var found *member
	testwait.Until(c.t, "a leader", func() bool {
		for _, m := range c.members {
			if !slices.Contains(leftOut, m) && m.IsLeader() {
				found = m
				return true
			}
		}
		return false
	})
	return found
}

// agreeOnLeader waits until every member knows the leader.
func (c *cluster) agreeOnLeader() {
	c.t.Helper()
	for _, m := range c.members {
		testwait.Until(c.t, "agreement on a leader", func() bool { return m.Leader() != "" && m.Leader() == c.leader().cfg.Address })
	}
}

// others returns all members except the given ones.
func (c *cluster) others(given ...*member) []*member {
	var rest []*member
	for _, m := range c.members {
		if !slices.Contains(given, m) {
			rest = append(rest, m)
		}
	}
	return rest
}

// expect waits until the given members have the keys.
func (c *cluster) expect(on []*member, keys ...string) {
	c.t.Helper()
	for _, m := range on {
		for _, k := range keys {
			testwait.Until(c.t, "member "+m.cfg.ID+" to have key "+k, func() bool {
				p, _ := m.state.Snapshot().Pair(k)
				return p != nil && string(p.Value) == "value of "+k
			})
		}
	}
}

// formOnDisk returns a cluster of n voters with directories, at the newest level.
func formOnDisk(t *testing.T, n int) *cluster {
	t.Helper()
	c := newCluster(t, nil)
	for range n {
		c.add(t.TempDir())
	}
	c.bootstrap()
	c.put(nil, "formed")
	c.put(nil, "named")
	c.expect(c.members, "named")
	return c
}

// stop closes members.
func (c *cluster) stop(members ...*member) {
	c.t.Helper()
	for _, m := range members {
		if err := m.Close(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// strandLeader isolates the leader, gives it 60 entries that are never committed, and stops it.
func (c *cluster) strandLeader() *member {
	c.t.Helper()
	for {
		old := c.leader()
		before := old.LastIndex()
		c.isolate(old, true)
		var writes sync.WaitGroup
		for _, k := range keys("never", 60) {
			writes.Go(func() { _, _ = old.Apply(testwait.Context(c.t), set(k)) }) // all fail
		}
		writes.Wait()
		stranded := old.LastIndex() >= before+60
		if stranded {
			c.stop(old)
		}
		c.isolate(old, false)
		if stranded { // otherwise it stepped down too early; try again
			return old
		}
	}
}

// expectNot fails if a member holds a key.
func (c *cluster) expectNot(on []*member, key string) {
	c.t.Helper()
	for _, m := range on {
		if p, _ := m.state.Snapshot().Pair(key); p != nil {
			c.t.Errorf("member %s has key %s", m.cfg.ID, key)
		}
	}
}

// freeze stops a member's network as SIGSTOP would, until thaw is called.
func (c *cluster) freeze(m *member) (thaw func()) { return m.cfg.Transport.(*port).freeze(c.t) }

// kill breaks all connections of a member at once, as a crash would.
func (c *cluster) kill(m *member) {
	c.isolate(m, true)
	m.cfg.Transport.Close()
}

// revive restarts a killed member.
func (c *cluster) revive(m *member) {
	c.t.Helper()
	m.Close()
	c.isolate(m, false)
	c.start(m)
}
