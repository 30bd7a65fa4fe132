package simulation

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
	"muster/cmd/internal/simulation/workload"
	"muster/cmd/internal/simulation/zone"
	"muster/consensus/certs"
	"muster/contrib/testkit/memnet"
)

// cluster is the state of one run. Only the goroutine that runs the steps uses it.
type cluster struct {
	plan.Setup
	dir        string
	log        *runLog
	tally      *tally
	rng        *rand.Rand
	world      *model.World
	net        *memnet.Network
	hosts      []*host
	ca         *certs.Authority
	recursor   *memnet.Host
	joinName   joinName
	kubernetes *kubernetes // nil: there is none
	// background has the watchers, greedy programs, and agents that were killed and are being closed.
	background sync.WaitGroup
	running    context.Context // ends with the run
	end        context.CancelFunc

	faults     memnet.Faults
	drops      []dropRule
	externals  map[string]external
	locks      []model.Lock
	revoked    bool
	gossipKey  string
	snapshot   *snapshot
	zoneKey    *mdns.DNSKEY
	lastLeader netip.Addr
	begun      int // steps
	serial     int // for names and addresses that are used once
	// votersKnown is set while the voters of dc1 are exactly its servers.
	votersKnown bool
	// scattered is set while agents look for a cluster that was founded again.
	scattered bool
	// wasCalm is set if the current step began in calm weather.
	wasCalm bool
	// audited is set while nothing has gone wrong since the last audit.
	audited bool

	stepped   time.Time                // when the last step was taken
	sentries  map[string]*sentry       // one among the servers, and one among the clients
	zones     map[zoneName][]zone.Copy // the versions that transfers have shown
	announced atomic.Uint32            // the secondary's serial
	watchers  []*watcher
	granted   atomic.Int64 // when a reader's rights last changed, in Unix nanoseconds
	moments   []moment
	workloads []*workload.Run // the last one is in progress if busy is set
	busy      bool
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

func newCluster(s plan.Setup, dir string, log *runLog) *cluster {
	c := &cluster{
		Setup: s, dir: dir, log: log, tally: newTally(), rng: rand.New(rand.NewPCG(s.Seed, 1)), net: memnet.New(s.Seed),
		world: model.New(s.Guard), externals: map[string]external{}, gossipKey: gossipKey(0),
		zones: map[zoneName][]zone.Copy{}, sentries: map[string]*sentry{},
	}
	c.Settings = map[string]model.Settings{} // steps change them
	maps.Copy(c.Settings, s.Settings)
	c.running, c.end = context.WithCancel(context.Background())
	return c
}

// pick returns one of the choices.
func pick[T any](c *cluster, choices ...T) T { return choices[c.rng.IntN(len(choices))] }

func (c *cluster) unique() int {
	c.serial++
	return c.serial
}

// run starts the cluster and takes the steps. It returns the first violation.
func (c *cluster) run(steps []plan.Step) (failure *violation) {
	began := time.Now()
	defer func() {
		c.tally.add(checkGroup, "virtual seconds", int(time.Since(began).Seconds()))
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
		if s.Patient {
			c.observeUntil(func() bool { return c.world.Calm() && c.world.AllCurrent() })
		}
		c.log.note("STEP %v", s)
		c.begun++
		c.wasCalm = c.world.Calm()
		group, action := actionOf(s.Do)
		if !action(c, s) {
			c.log.note("the step is skipped")
			c.tally.count(skippedGroup, s.Do)
			continue
		}
		c.tally.count(group, s.Do)
		c.world.Advance()
		c.stepped = time.Now()
		c.observe(time.Duration(s.Wait))
		c.checkStep()
	}
	return nil
}

// An action takes a step. It returns false if the step does not fit the state of the cluster, and then changes nothing.
type action func(*cluster, plan.Step) bool

// actions are the steps, by their group in the report.
var actions = map[string]map[string]action{
	"step of a user": {
		"register":    (*cluster).register,    // At, Instance and its fields; also edits
		"deregister":  (*cluster).deregister,  // At, Instance; Off leaves the node of an external one
		"backend":     (*cluster).backend,     // At, Instance or all; Value is what its check finds from now on
		"service":     (*cluster).service,     // the same for all instances of the service Name
		"restart":     (*cluster).restart,     // At, Instance; its port is closed for Time
		"hang":        (*cluster).hang,        // At, Instance with a fast check; it answers no request for Time, and is flaky at To
		"flaky":       (*cluster).flaky,       // At, such an Instance; every other request gets an error for Time, or the Value reset
		"errors":      (*cluster).failProbes,  // the same, but every request fails
		"promote":     (*cluster).promote,     // At, Instance with TagRules; it claims the exclusive tag, or with Off no longer
		"maintenance": (*cluster).maintenance, // At, optionally Instance; for Time, or as the Value drain; Off ends it
		"node-check":  (*cluster).nodeCheck,   // At; Value is its status; Off deregisters it
		"bad-check":   (*cluster).badCheck,    // all instances of the service Name get one, for Time
		"key":         (*cluster).key,         // At, Name, Value, padded to Size; Off deletes it
		"age":         (*cluster).age,         // At deletes more keys and fires more events than the state remembers
		"churn":       (*cluster).churn,       // At deletes some keys and fires some events
		"script":      (*cluster).script,      // operations on keys and sessions, at all agents
		"lock":        (*cluster).lock,        // At, optionally on the check of Instance, asked at To; Off ends it, see unlock
		"update":      (*cluster).update,      // At, Name, the address in Value; Off deletes it over HTTP
		"query":       (*cluster).query,       // At, Name, Query; without one it is deleted
		"watch":       (*cluster).watch,       // At, as the reader Name; by blocking queries, or the Value stream
		"greed":       (*cluster).greed,       // At
		"flood":       (*cluster).flood,       // At fills the room of a service, which the server To has made small
		"login":       (*cluster).login,       // At
		"tour":        (*cluster).tour,        // At
		"intrude":     (*cluster).intrude,     // At
		"pod":         (*cluster).pod,         // Name, its state in Value, Address, AdminPort, Zone; Off deletes it
		"pod-service": (*cluster).podService,  // Tags, Weight; Off deletes the Service
	},
	"fault": {
		"stop":           (*cluster).stop,           // At
		"kill":           (*cluster).stop,           // At
		"power-cut":      (*cluster).stop,           // At
		"bounce":         (*cluster).bounce,         // At stops as Value says, and is back at once
		"typo":           (*cluster).typo,           // the same, while all its service files are wrong
		"lose-settings":  (*cluster).loseSettings,   // the same, while its settings are emptied
		"second-address": (*cluster).secondAddress,  // At gets the Value docker, floating or vpn, reloads and restarts
		"late-lease":     (*cluster).lateLease,      // At restarts, and has no address for Time
		"pause":          (*cluster).pause,          // At
		"disk":           (*cluster).breakDisk,      // At; Value is slow, hung or full
		"partition":      (*cluster).partition,      // between At and To, or all others
		"split":          (*cluster).split,          // between the clients At and To, which both have Instance; it ends by itself
		"drop":           (*cluster).drop,           // packets from At to To, optionally only for a Port and the protocol in Name; the Value replies adds those
		"loss":           (*cluster).degrade,        // Size percent of all packets
		"resets":         (*cluster).degrade,        // Size percent of all TCP writes
		"delay":          (*cluster).degrade,        // all packets by Time
		"api-server":     (*cluster).breakAPIServer, // of Kubernetes; Value is down, busy or no-storage
		"challenge":      (*cluster).challenge,      // At, Instance that holds a contested tag; Value is one of challenges
		"succession":     (*cluster).succession,     // Instance has single_primary, and fails over from the client At to the client To
		"lose-servers":   (*cluster).loseServers,    // for Time, as Value says: drop, kill or power-cut; To is lost before
		"second-cluster": (*cluster).secondCluster,  // it has the join name, while At is cut off for Time
		"reuse-address":  (*cluster).reuseAddress,   // At loses power, and after Time another cluster has its address
		"lossy-handover": (*cluster).lossyHandover,  // the leader hands over on a bad link, during writes
		"wipe":           (*cluster).wipe,           // At loses its data
		"outlast":        (*cluster).outlast,        // the server At is dead for long, and returns when another has died
	},
	"step of an operator": {
		"start":             (*cluster).start,           // At; also powers the host on
		"resume":            (*cluster).resume,          // all hosts
		"repair-disk":       (*cluster).repairDisks,     // all hosts
		"repair-network":    (*cluster).repairNetwork,   // all faults
		"repair-api-server": (*cluster).repairAPIServer, // with the Value compacted, watches must list again
		"promise":           (*cluster).promise,         // see model.World.Promise; within Time
		"heal":              (*cluster).heal,            // repairs and starts everything, then audits
		"configure":         (*cluster).configure,       // At, or all servers, reloads Settings
		"move":              (*cluster).move,            // At gets another address
		"rename":            (*cluster).rename,          // At gets another node name
		"grant":             (*cluster).grant,           // At gives the reader Name its Rights; Off deletes its token
		"administer":        (*cluster).administer,      // changes policies, roles and tokens, At
		"revoke":            (*cluster).revoke,          // the token of revocable instances, At
		"roam":              (*cluster).roam,            // a new token, At, works in both datacenters until it is revoked
		"exclude":           (*cluster).exclude,         // dc2 from failover, At; Off includes it
		"lift":              (*cluster).lift,            // the brake, At
		"hold":              (*cluster).hold,            // asked At; selects the service Name, Zone, Tags, and the host To or with the Value rack its rack; for Time
		"lift-holds":        (*cluster).liftHolds,       // all, At
		"leave":             (*cluster).leave,           // At, a client
		"transfer":          (*cluster).transfer,        // leadership, asked At
		"save":              (*cluster).save,            // a snapshot, At
		"restore":           (*cluster).restore,         // At
		"back-up":           (*cluster).backUp,          // the data directory of At
		"put-back":          (*cluster).putBack,         // At
		"recover":           (*cluster).recover,         // At continues alone by peers.json, and the other servers lose their data
		"add-server":        (*cluster).addServer,       //
		"retire":            (*cluster).retire,          // the server At leaves for good; with Off it dies
		"demote":            (*cluster).demote,          // the server At ends as Value says, runs as a client, and becomes a server again
		"replace-servers":   (*cluster).replaceServers,  // all at once; the old ones end as Value says, and At returns
		"cancel-rollout":    (*cluster).cancelRollout,   // Size new servers run for Time, or until they have replaced At; they end as Value says
		"rotate-key":        (*cluster).rotateKey,       // of gossip, At
		"replace-ca":        (*cluster).replaceCA,       // At
		"lapse":             (*cluster).lapse,           // the client At stays away until it is revoked, and returns
		"revoke-host":       (*cluster).revokeHost,      // the client At, which then enrolls again; with Off it has just lost power
		"refound":           (*cluster).refound,         // all servers are lost, and one starts from a snapshot
	},
}

func actionOf(do string) (group string, a action) {
	for group, named := range actions {
		if named[do] != nil {
			return group, named[do]
		}
	}
	broken("the test works", "no step is called %q", do)
	return "", nil
}

// install builds the cluster as an administrator would.
func (c *cluster) install() {
	c.createCA()
	c.startRecursor()
	c.startSecondary()
	c.startKubernetes()
	first := c.addHost("s", 1)
	if c.Enrolled {
		c.found(first)
	} else {
		c.startAgent(first)
	}
	for n := 2; n <= c.Servers; n++ {
		c.join(c.addHost("s", n))
	}
	c.createTokens(first)
	c.keepSeats(first)
	if c.Remote {
		remote := c.addHost("r", 1)
		if c.Enrolled {
			c.setUp(remote, invite(first, object{"Role": "datacenter", "Datacenter": model.Remote}), "enroll")
			c.startAgent(remote)
			remote.insist("GET", "/v1/acl/token/self", "") // all tokens are copies
		} else {
			c.startAgent(remote)
			c.createTokens(remote)
		}
	}
	c.prepareZone(first)
	for n := range c.Clients {
		c.join(c.addHost("c", n+1))
	}
	if c.Open {
		c.join(c.addHost("o", 1))
	}
	c.heal(plan.Step{})
}

// join starts the agent of a new host.
func (c *cluster) join(h *host) {
	c.enroll(h)
	c.startAgent(h)
}

// shutDown ends all goroutines, as the end of virtual time demands.
func (c *cluster) shutDown() {
	c.end()
	for _, h := range c.hosts {
		h.machine.PowerOff()
		c.reap(h)
	}
	c.recursor.PowerOff()
	c.stopKubernetes()
	c.stopWorkload()
	c.background.Wait()
	time.Sleep(3 * time.Minute) // memberlist's last timers
}

// endpoints returns the ways to the HTTP API of dc1: its full members, and the server of dc2.
func (c *cluster) endpoints() (endpoints []workload.Endpoint) {
	for _, h := range c.hosts {
		if !h.open() {
			endpoints = append(endpoints, h.endpoint())
		}
	}
	return endpoints
}

func (c *cluster) startWorkload() {
	c.workloads, c.busy = append(c.workloads, workload.Start(c.Seed, len(c.workloads), c.endpoints(), model.ExternalNode(anchor))), true
}

// stopWorkload returns the run that it has stopped, or nil.
func (c *cluster) stopWorkload() *workload.Run {
	if !c.busy {
		return nil
	}
	last := c.workloads[len(c.workloads)-1]
	last.Stop()
	c.busy = false
	return last
}

// disturbed updates the weather after a fault or a repair.
func (c *cluster) disturbed() {
	c.audited = false
	if c.busy {
		c.workloads[len(c.workloads)-1].Hurry(time.Second)
	}
	calm := c.networkWorks() && !c.scattered
	servers, down := 0, 0
	for _, h := range c.hosts {
		calm = calm && !h.paused && h.disk.fault() == "" && (h.Datacenter == model.Home || h.agent != nil)
		if h.homeServer() {
			if servers++; h.agent == nil {
				down++
			}
		}
	}
	calm = calm && (down == 0 || c.votersKnown && 2*down < servers)
	c.world.Weather(calm)
	for _, h := range c.hosts {
		if !calm && servers > c.Servers && h.homeServer() { // a new server takes the seat of a silent one
			c.world.MayLoseNode(h.Label)
		}
	}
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
				h.Label: true, "all": true, "servers": h.homeServer(), "clients": !h.Server, "leader": leads,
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
	alarm  string // the first line that matches alarming
}

// alarming matches the messages of an agent that has survived a bug. It may repair the damage before an answer shows it.
var alarming = regexp.MustCompile(`panic|report this bug|cannot encode|differs from (the server's|that of)`)

func (l *runLog) requireNoAlarm() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.alarm != "" {
		broken("no agent notices a bug of its own", "%s", l.alarm)
	}
}

func (l *runLog) write(prefix string, line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.alarm == "" && !bytes.HasPrefix(line, []byte("INF")) && alarming.Match(line) {
		l.alarm = prefix + " " + string(line)
	}
	if l.closed {
		return
	}

	text := fmt.Sprintf("%s %-4s %.700s\n", time.Now().Format("15:04:05.000"), prefix, bytes.TrimSpace(line))
	l.text.WriteString(text)
	if *printLog {
		fmt.Print(text)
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
