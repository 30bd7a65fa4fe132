package simulation

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog/pkg/memnet"
	"muster/cmd/internal/simulation/history"
	"muster/cmd/internal/simulation/model"
	"muster/consensus/certs"
)

// cluster is the state of one run. Only the goroutine that runs the steps uses it.
type cluster struct {
	setup
	dir      string
	log      *runLog
	rng      *rand.Rand
	world    *model.World
	net      *memnet.Network
	hosts    []*host
	ca       *certs.Authority
	recursor *memnet.Host
	exiting  sync.WaitGroup // agents that were killed, and are being closed

	faults     memnet.Faults
	drops      []dropRule
	externals  map[string]registration
	revoked    bool
	snapshot   *snapshot
	zoneKey    *mdns.DNSKEY
	lastLeader netip.Addr
	// votersKnown is set while the voters of dc1 are exactly its servers.
	votersKnown bool
	// wasCalm is set if the current step began in calm weather.
	wasCalm bool
	// audited is set while nothing has gone wrong since the last audit.
	audited bool

	moments   []moment
	histories []*history.Run // the last one is in progress if busy is set
	busy      bool
	stats     stats
}

// stats show that a search tests something.
type stats struct {
	steps, skipped, answers, exact, operations, holds, undecided int
	past, pastUnknown                                            int // moments that the history told, and that it lacked
	virtual                                                      time.Duration
}

// violation is a broken promise. Checks panic with it.
type violation struct {
	promise string // short and constant, so that a shortened plan can be compared
	detail  string
}

func (v *violation) Error() string { return v.promise + ": " + v.detail }

func broken(promise, format string, args ...any) {
	panic(&violation{promise, fmt.Sprintf("%.2000s", fmt.Sprintf(format, args...))})
}

// must stops the run if the test's own files or sockets fail.
func must(err error) {
	if err != nil {
		broken("the test works", "%v", err)
	}
}

func newCluster(s setup, dir string, log *runLog) *cluster {
	return &cluster{
		setup: s, dir: dir, log: log, rng: rand.New(rand.NewPCG(s.Seed, 1)), net: memnet.New(s.Seed),
		world: model.New(map[string]model.Guard{"db": s.Guard}), externals: map[string]registration{},
	}
}

// run starts the cluster and takes the steps. It returns the first violation.
func (c *cluster) run(steps []step) (failure *violation) {
	began := time.Now()
	defer func() {
		c.stats.virtual = time.Since(began)
		switch cause := recover().(type) {
		case nil:
		case *violation:
			failure = cause
			c.log.note("FAIL %v", cause)
		default:
			panic(cause)
		}
		c.log.close()
		c.shutDown()
	}()
	c.install()
	for _, s := range steps {
		c.log.note("STEP %v", s)
		c.wasCalm = c.world.Calm()
		if !actions[s.Do](c, s) {
			c.log.note("the step is skipped")
			c.stats.skipped++
			continue
		}
		c.stats.steps++
		c.observe(time.Duration(s.Wait))
	}
	return nil
}

// actions are the steps. An action returns false if it does not fit the state of the cluster, and then changes nothing.
var actions = map[string]func(*cluster, step) bool{
	"register":    (*cluster).register,    // At, Instance and its fields; also edits
	"deregister":  (*cluster).deregister,  // At, Instance
	"backend":     (*cluster).backend,     // At, Instance or all; Value is what its check finds from now on
	"restart":     (*cluster).restart,     // At, Instance; its port is closed for Time
	"maintenance": (*cluster).maintenance, // At, optionally Instance; Off ends it
	"key":         (*cluster).key,         // At, Name, Value, padded to Size; Off deletes it
	"lock":        (*cluster).lock,        // At
	"update":      (*cluster).update,      // At, Name, the address in Value; Off deletes it
	"revoke":      (*cluster).revoke,      // At
	"intrude":     (*cluster).intrude,     // At

	"start":          (*cluster).start,         // At; also powers the host on
	"stop":           (*cluster).stop,          // At
	"kill":           (*cluster).stop,          // At
	"power-cut":      (*cluster).stop,          // At
	"pause":          (*cluster).pause,         // At
	"resume":         (*cluster).resume,        // all hosts
	"disk":           (*cluster).breakDisk,     // At; Value is slow, hung or full
	"repair-disk":    (*cluster).repairDisks,   // all hosts
	"partition":      (*cluster).partition,     // between At and To, or all others
	"drop":           (*cluster).drop,          // packets from At to To, optionally only for a Port and the protocol in Name
	"loss":           (*cluster).degrade,       // Size percent of all packets
	"resets":         (*cluster).degrade,       // Size percent of all TCP writes
	"delay":          (*cluster).degrade,       // all packets by Time
	"repair-network": (*cluster).repairNetwork, // all faults
	"promise":        (*cluster).promise,       // see model.World.Promise; within Time

	"heal":       (*cluster).heal,      // repairs and starts everything, then audits
	"leave":      (*cluster).leave,     // At, a client
	"transfer":   (*cluster).transfer,  // leadership, asked At
	"save":       (*cluster).save,      // a snapshot, At
	"restore":    (*cluster).restore,   // At
	"back-up":    (*cluster).backUp,    // the data directory of At
	"put-back":   (*cluster).putBack,   // At
	"recover":    (*cluster).recover,   // At continues alone by peers.json, and the other servers lose their data
	"wipe":       (*cluster).wipe,      // At loses its data
	"add-server": (*cluster).addServer, //
	"outlast":    (*cluster).outlast,   // the server At is dead for long, and returns when another has died
	"retire":     (*cluster).retire,    // the server At leaves for good; with Off it dies
}

// install builds the cluster as an administrator would.
func (c *cluster) install() {
	c.createCA()
	c.startRecursor()
	for n := range c.Servers {
		c.addHost("s", n+1)
	}
	if c.Remote {
		c.addHost("r", 1)
	}
	servers := slices.Clone(c.hosts)
	for _, h := range servers {
		c.startAgent(h)
	}
	c.createTokens(servers[0])
	if c.Remote {
		c.createTokens(servers[len(servers)-1])
	}
	c.prepareZone(servers[0])
	for n := range c.Clients {
		c.startAgent(c.addHost("c", n+1))
	}
	if c.Open {
		c.startAgent(c.addHost("o", 1))
	}
	c.heal(step{})
}

// shutDown ends all goroutines, as the end of virtual time demands.
func (c *cluster) shutDown() {
	for _, h := range c.hosts {
		h.machine.PowerOff()
		c.reap(h)
	}
	c.recursor.PowerOff()
	c.stopHistory()
	c.exiting.Wait()
	time.Sleep(3 * time.Minute) // memberlist's last timers
}

// endpoints returns the HTTP APIs of dc1's full members.
func (c *cluster) endpoints() (endpoints []history.Endpoint) {
	for _, h := range c.hosts {
		if h.Datacenter == model.Home && !h.open() {
			endpoints = append(endpoints, h.endpoint())
		}
	}
	return endpoints
}

func (c *cluster) startHistory() {
	c.histories, c.busy = append(c.histories, history.Start(c.Seed, len(c.histories), c.endpoints(), "ext-"+anchor)), true
}

// stopHistory returns the history that it has stopped, or nil.
func (c *cluster) stopHistory() *history.Run {
	if !c.busy {
		return nil
	}
	last := c.histories[len(c.histories)-1]
	last.Stop()
	c.busy = false
	return last
}

// disturbed updates the weather after a fault or a repair.
func (c *cluster) disturbed() {
	c.audited = false
	if c.busy {
		c.histories[len(c.histories)-1].Hurry(time.Second)
	}
	calm := c.networkWorks()
	servers, down := 0, 0
	for _, h := range c.hosts {
		calm = calm && !h.paused && h.disk.fault() == "" && (h.Datacenter == model.Home || h.agent != nil)
		if h.homeServer() {
			if servers++; h.agent == nil {
				down++
			}
		}
	}
	c.world.Weather(calm && (down == 0 || c.votersKnown && 2*down < servers))
}

// named returns the hosts that the names of a step stand for.
func (c *cluster) named(names string) []*host {
	var out []*host
	for name := range strings.SplitSeq(names, ",") {
		var leader netip.Addr
		if name == "leader" || strings.HasPrefix(name, "follower") {
			leader = c.findLeader()
		}
		for _, h := range c.hosts {
			leads := h.addr == leader
			match := map[string]bool{
				h.Name: true, "all": true, "servers": h.homeServer(), "clients": !h.Server, "leader": leads,
				"follower": h.homeServer() && !leads, "followers": h.homeServer() && !leads,
			}[name]
			if match && !slices.Contains(out, h) {
				if out = append(out, h); name == "follower" {
					break
				}
			}
		}
	}
	return out
}

// answering returns the first of the named hosts if its agent runs and is not paused, otherwise nil.
func (c *cluster) answering(names string) *host {
	if all := c.named(names); len(all) > 0 && all[0].answers() {
		return all[0]
	}
	return nil
}

// findLeader returns the leader that the first answering server knows of, or the last one that was found.
func (c *cluster) findLeader() netip.Addr {
	for _, h := range c.hosts {
		if h.homeServer() && h.answers() {
			if at, err := netip.ParseAddrPort(strings.Trim(h.call("GET", "/v1/status/leader", "").body, "\"\n")); err == nil {
				c.lastLeader = at.Addr()
				break
			}
		}
	}
	return c.lastLeader
}

// runLog collects the steps and the logs of all agents.
type runLog struct {
	mu     sync.Mutex
	text   bytes.Buffer
	closed bool
}

func (l *runLog) write(prefix string, line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		fmt.Fprintf(&l.text, "%s %-4s %.700s\n", time.Now().Format("15:04:05.000"), prefix, bytes.TrimSpace(line))
	}
}

func (l *runLog) note(format string, args ...any) { l.write("----", fmt.Appendf(nil, format, args...)) }

func (l *runLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

func (l *runLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
