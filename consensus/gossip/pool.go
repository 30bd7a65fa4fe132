package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/throttle"
)

// Pool is this agent's membership of a group of agents that watch each other.
type Pool struct {
	*core
	pinger     *pinger
	announcer  *announcer
	keyManager *keyManager
	addrBook   *addressBook
	udp        udpReplies
	coords     *coordinates // nil if coordinates are disabled

	bound netip.AddrPort // the transport's address, or the advertised one if the transport reports none
	saved membersFile    // from the last run; read-only

	mark        mark                  // of this agent's ID
	predecessor atomic.Pointer[label] // of the member whose place this agent has taken, or nil
	strayLog    throttle.Log          // of gossip for another cluster, which may go on for days

	queue    broadcastQueue // departures and failures to broadcast
	push     chan struct{}  // wakes pushLoop
	inbox    chan []byte    // messages for messageLoop
	toRefute chan uint64    // a run of this agent that others have recorded as ended or failed

	heard   atomic.Pointer[time.Time]    // when the last packet arrived
	joinErr atomic.Pointer[error]        // from the last attempt of JoinForever
	foreign atomic.Pointer[ForeignAgent] // the last one refused

	staleAddr    atomic.Pointer[netip.AddrPort] // an outdated address that others have for this agent, or nil
	failedAddr   atomic.Pointer[netip.AddrPort] // an earlier address at which others count this agent as failed, or nil
	staleAddrSet chan struct{}                  // wakes reconnectLoop

	// sameID is the other address at which a join last showed a live member with this agent's ID, or nil.
	sameID atomic.Pointer[netip.AddrPort]

	selfMu     sync.Mutex
	self       meta
	publishing longlock.Mutex // serializes publish

	leaveMu longlock.Mutex // held while Leave runs
	leaving atomic.Bool    // Leave was called
}

// core is what the parts of a Pool share: the member table, the running memberlist, and the goroutines that use it.
type core struct {
	cfg       Config
	transport Transport
	addr      netip.AddrPort // advertised
	log       *asyncLog
	members   *memberTable

	ctx    context.Context // ends at Close
	cancel context.CancelFunc
	work   sync.WaitGroup // all goroutines except the log's

	mu     sync.Mutex
	list   *memberlist.Memberlist // nil before Start and after Close
	closed bool
}

// New validates the configuration, reads the saved state and binds the sockets. The pool sends and answers nothing
// before Start.
func New(cfg Config) (*Pool, error) {
	if err := cfg.check(); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	if cfg.Dir != "" {
		if err := atomicfile.Dir(cfg.Dir); err != nil {
			return nil, fmt.Errorf("gossip: %w", err)
		}
	}
	keys, differs, err := openKeyring(keyringPath(&cfg), cfg.Keys, cfg.Logger)
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	if err := cfg.checkExposure(cfg.encryption(keys != nil)); err != nil {
		return nil, err
	}
	if differs {
		cfg.Logger.Warn("the configured gossip key is not in use: keyring.json takes precedence; change keys with muster keyring", "file", keyringPath(&cfg))
	}
	p := &Pool{
		core:  &core{cfg: cfg, transport: cfg.Transport, log: newAsyncLog(cfg.Logger)},
		inbox: make(chan []byte, 128), toRefute: make(chan uint64, 1),
		push: make(chan struct{}, 1), staleAddrSet: make(chan struct{}, 1),
		strayLog: throttle.Log{Interval: throttleInterval, MaxInterval: time.Hour},
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.members = newMemberTable(cfg.Name, retention{failed: cfg.ReconnectTimeout, left: cfg.LeftTimeout}, p.log, cfg.Metrics)
	p.pinger = newPinger(p.core)
	p.keyManager = &keyManager{core: p.core, keys: keys, replies: map[uint64]chan keyReply{}}
	p.addrBook = &addressBook{self: cfg.Name, members: p.members}
	// A member that has left cannot repeat its departure, and some copies go to members that are gone.
	p.queue = newBroadcastQueue(2*cfg.Timing.RetransmitMult, func() int { return p.members.countPeers() + 1 })
	p.heard.Store(new(time.Now()))
	p.saved = p.readMembers()
	p.mark = markOf(cfg.ID)
	p.self = meta{
		WAN: cfg.WAN, Server: cfg.Server, Protocol: Protocol, RPCPort: cfg.RPCPort, Expect: cfg.Expect,
		ID: cfg.ID, Datacenter: cfg.Datacenter, Build: cfg.Build, Level: cfg.Level, Encryption: cfg.encryption(keys != nil), Tags: maps.Clone(cfg.Tags),
		ReadsLabels: true,

		Run: max(uint64(time.Now().UnixMicro()), p.saved.Run+1), // increases even if the clock was set back
	}
	p.announcer = newAnnouncer(p.core, p.self.Run)
	if _, err := p.self.encode(); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	if !cfg.NoCoordinates {
		if p.coords, err = newCoordinates(); err != nil {
			return nil, fmt.Errorf("gossip: %w", err)
		}
	}
	if err := p.bind(); err != nil {
		return nil, err
	}
	if cfg.FormerAddr.IsValid() {
		p.failedAddr.Store(new(netip.AddrPortFrom(cfg.FormerAddr, p.addr.Port())))
	}
	go p.log.run()
	return p, nil
}

func (p *Pool) bind() error {
	if p.transport == nil {
		s, err := Listen(p.cfg.Network, p.cfg.Bind, p.cfg.Logger)
		if err != nil {
			return err
		}
		p.transport = s
	}
	ip, port, err := p.transport.FinalAdvertiseAddr(advertised(p.cfg.Advertise), int(p.cfg.Advertise.Port()))
	if err != nil {
		return errors.Join(fmt.Errorf("gossip: %w", err), p.transport.Shutdown())
	}
	if s, ok := p.transport.(interface{ useAddresses(*addressBook) }); ok {
		s.useAddresses(p.addrBook)
	}
	addr, _ := netip.AddrFromSlice(ip)
	p.addr = netip.AddrPortFrom(addr.Unmap(), uint16(port))
	p.bound = p.addr
	if s, ok := p.transport.(interface{ Addr() netip.AddrPort }); ok {
		p.bound = s.Addr()
	}
	return nil
}

// advertised formats an address for memberlist.
func advertised(a netip.AddrPort) string { return a.Addr().Unmap().String() }

// Addr returns the advertised gossip address.
func (p *Pool) Addr() netip.AddrPort { return p.addr }

// Start begins to gossip and contacts the members saved by the last run. After an error, only Close may be called.
func (p *Pool) Start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.list != nil {
		return ErrStarted
	}
	if err := p.keyManager.keys.saveFirst(); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}

	p.restore(p.saved)
	in := &inspector{
		Transport: p.transport, keys: p.keyManager.keys, acceptPlain: p.cfg.AcceptPlain, log: p.log, metrics: p.cfg.Metrics,
		packets: make(chan *Packet), streams: make(chan net.Conn), heard: &p.heard,
		room: newMessageGate(), streamTimeout: p.cfg.Timing.StreamTimeout, acceptsLabel: p.acceptsLabel,
	}
	list, err := memberlist.Create(p.memberlistConfig(in))
	if err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	p.cfg.Beat.Restart()
	p.list = list
	p.work.Go(func() { in.run(p.ctx) })
	p.work.Go(p.messageLoop)
	p.work.Go(p.maintainLoop)
	p.work.Go(p.refuteLoop)
	p.work.Go(p.reconnectLoop)
	p.work.Go(p.pushLoop)
	p.work.Go(p.announcer.run)
	if p.cfg.Server && !p.cfg.WAN && !p.cfg.NoCoordinates {
		p.work.Go(p.coordinateLoop)
	}
	return nil
}

// Recall lists the members that the last run saved, for an agent that must not gossip. Call it instead of Start.
func (p *Pool) Recall() { p.restore(p.saved) }

func (p *Pool) memberlistConfig(transport Transport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	p.cfg.Timing.apply(c)
	c.Name = p.cfg.Name
	c.Transport = labeller{transport, p.members}
	c.UDPBufferSize -= labelOverhead
	c.BindAddr, c.BindPort = p.bound.Addr().String(), int(p.bound.Port())
	c.AdvertiseAddr, c.AdvertisePort = advertised(p.addr), int(p.addr.Port())
	c.Logger = newLibraryLogger(p.log, p.cfg.OwnDelay)
	c.EnableCompression = false // it allocates 64 KiB of tables per packet, and packets are small
	c.DeadNodeReclaimTime = time.Nanosecond
	c.DelegateProtocolMin, c.DelegateProtocolMax, c.DelegateProtocolVersion = 1, Protocol, Protocol
	if keys := p.keyManager.keys; keys != nil {
		c.Keyring = keys.ring
		c.GossipVerifyIncoming, c.GossipVerifyOutgoing = !p.cfg.AcceptPlain, !p.cfg.SendPlain
	}
	d := &delegate{p}
	c.Delegate, c.Events, c.Alive, c.Merge, c.Conflict, c.Ping = d, d, d, d, d, d
	return c
}

// Members returns all members, including this agent, sorted by name.
func (p *Pool) Members() []Member { return p.members.list(false) }

// MembersAndPruned is like Members, but includes pruned members that are not yet forgotten. Their status is Left.
func (p *Pool) MembersAndPruned() []Member { return p.members.list(true) }

// Servers is like Members, but copies only the servers.
func (p *Pool) Servers() []Member {
	p.members.mu.Lock()
	defer p.members.mu.Unlock()
	return sortedMembers(p.members.servers, false)
}

// ServerAt returns the server of a datacenter that has a server port. If several have had it, it prefers one that is alive,
// and then the one that started last.
func (p *Pool) ServerAt(datacenter string, rpc netip.AddrPort) (_ Member, known bool) {
	p.members.mu.Lock()
	defer p.members.mu.Unlock()

	var holder *entry
	for _, e := range p.members.servers {
		if e.RPC != rpc || !catalog.EqualFold(e.Datacenter, datacenter) {
			continue
		}
		if holder == nil || e.succeeds(holder) {
			holder = e
		}
	}

	if holder == nil {
		return Member{}, false
	}
	return holder.Member, true
}

// Knows reports whether a node ID is that of this agent, or of a member in any status.
func (p *Pool) Knows(id string) bool { return id == p.cfg.ID || p.knowsMark(markOf(id)) }

// Absent returns the members that are not Alive, in any order, and the number of those that are. It leaves out pruned
// members.
func (p *Pool) Absent() (absent []Member, alive int) {
	p.members.mu.Lock()
	defer p.members.mu.Unlock()
	for _, e := range p.members.byName {
		if e.Status == Alive {
			alive++
		} else if !e.hidden() {
			absent = append(absent, e.Member)
		}
	}
	return absent, alive
}

// Member returns the member with a name, even if it is pruned.
func (p *Pool) Member(name string) (Member, bool) {
	m, _, known := p.members.find(name)
	return m, known
}

// MemberByID returns the member that was last seen with an ID. It finds only members that were alive since this agent
// started; those known from disk or from tombstones are only in Members.
func (p *Pool) MemberByID(id string) (Member, bool) { return p.members.findByID(id) }

// Met reports whether this agent has seen another one since it started. waiting is true while saved members may still
// answer.
func (p *Pool) Met() (met, waiting bool) { return p.members.met() }

// Changed returns a channel that is closed after the next change of Members. In a large pool, changes of clients that
// follow each other closely share one wake-up, which comes up to 0.1 s late for each 1,000 members.
func (p *Pool) Changed() <-chan struct{} { return p.members.changes() }

// Silence returns the time since the last packet from any member.
func (p *Pool) Silence() time.Duration { return time.Since(*p.heard.Load()) }

// HealthScore returns how far this agent falls behind with its probes. Zero means that it keeps up.
func (p *Pool) HealthScore() int {
	if list := p.running(); list != nil {
		return list.GetHealthScore()
	}
	return 0
}

// running returns the memberlist between Start and Close, and nil otherwise.
func (c *core) running() *memberlist.Memberlist {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.list
}

// launch runs f in a goroutine that Close waits for. After Close it does nothing and returns false.
func (c *core) launch(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.work.Go(f)
	return true
}

// ErrStarted is the error of a second Start.
var ErrStarted = errors.New("gossip: started already, or closed")

var errNotRunning = errors.New("gossip: not started, or closed")

// Close stops gossip without an announcement. Unless Leave was called, the others see this agent fail. Close returns
// when the pool's connections and goroutines have ended. memberlist's own goroutines can take one more probe interval.
func (p *Pool) Close() error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		<-p.log.done
		return nil
	}
	p.closed = true
	list := p.list
	p.list = nil
	p.mu.Unlock()
	p.cancel()
	p.leaveMu.Lock() // memberlist panics if Leave runs after Shutdown
	defer p.leaveMu.Unlock()
	var err error
	if list != nil {
		err = list.Shutdown()
	} else {
		err = p.transport.Shutdown()
	}
	p.work.Wait()
	p.log.close()

	// A pool that never ran has an empty table, which must not replace the members of the last run.
	if list == nil {
		return err
	}
	return errors.Join(err, p.save())
}

// toNode returns a member's address in memberlist's form.
func toNode(m Member) *memberlist.Node {
	return &memberlist.Node{Name: m.Name, Addr: net.IP(m.Addr.AsSlice()), Port: m.Port}
}

// ping pings a member once and reports whether it answered.
func (c *core) ping(m Member) bool {
	list := c.running()
	if list == nil {
		return false
	}
	_, err := list.Ping(m.Name, net.UDPAddrFromAddrPort(netip.AddrPortFrom(m.Addr, m.Port)))
	return err == nil
}
