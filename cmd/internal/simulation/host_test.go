package simulation

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/owndelay/delaytest"
	"muster/cmd/internal/agent"
	"muster/cmd/internal/config"
	"muster/cmd/internal/simulation/model"
	"muster/contrib/testkit/memnet"
)

// host is a machine with an agent, the backends of its services, and the programs that use the agent over loopback.
type host struct {
	model.Host
	tally   *tally
	addr    netip.Addr
	links   links
	second  string // a key of secondAddresses, or empty
	machine *memnet.Host
	dir     string // has the configuration, and a data directory for each life of the agent
	lives   int
	flushed map[string][]byte // see flush

	agent    *agent.Agent // nil: not running
	process  *memnet.Process
	delay    *delaytest.Process // the agent's meter, which stops in a pause
	gone     *atomic.Bool       // set when the process ends, to silence its log
	paused   bool
	expelled bool // it runs, but its host is revoked
	disk     *faultyDisk

	programs  atomic.Pointer[memnet.Process]
	powered   bool
	rebooted  atomic.Int64 // when the power last returned, in Unix nanoseconds
	transport *http.Transport
	backends  map[string]*backend // by instance

	wrongSettings bool // set during the step lose-settings

	foreignEvents []string // the IDs of events that the agent has left out

	files  map[string]registration // by instance
	saved  saved
	backup *backup
	// What the program behind the node's check reports.
	checkStatus model.Status
}

// saved is what an agent keeps in its data directory.
type saved struct {
	services    map[string]registration // registered over HTTP, by instance
	maintenance map[string]maintenance  // by instance; "" is the node
	nodeCheck   bool
}

type maintenance struct {
	model.Maintenance
	drain bool // it ends when the agent starts
}

func (s saved) clone() saved {
	out := saved{map[string]registration{}, map[string]maintenance{}, s.nodeCheck}
	maps.Copy(out.services, s.services)
	maps.Copy(out.maintenance, s.maintenance)
	return out
}

func (h *host) homeServer() bool  { return h.Label[0] == 's' && h.Server }
func (h *host) open() bool        { return h.Label[0] == 'o' }
func (h *host) answers() bool     { return h.agent != nil && !h.paused && !h.expelled }
func (h *host) configDir() string { return filepath.Join(h.dir, "config") }
func (h *host) dataDir() string   { return filepath.Join(h.dir, fmt.Sprint("data", h.lives)) }

func addressOf(kind string, n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, byte(strings.Index("scor", kind)), byte(n)})
}

// addHost adds a host whose agent does not run yet.
func (c *cluster) addHost(kind string, n int) *host {
	h := &host{tally: c.tally, addr: addressOf(kind, n), files: map[string]registration{}, saved: saved{}.clone(), backends: map[string]*backend{}}
	h.Host = model.Host{Label: fmt.Sprint(kind, n), Datacenter: model.Home, Address: h.addr.String(), Server: kind == "s" || kind == "r", Tokenless: kind == "o"}
	h.Node, h.CopiesPods = h.Label, slices.Contains(c.Copiers(), h.Label)
	if h.Settings = c.Settings[h.Label]; h.Server {
		h.Settings = c.Settings["servers"]
	}
	if kind == "r" {
		h.Datacenter = model.Remote
	}
	h.machine, h.dir = c.net.AddHost(h.addr), filepath.Join(c.dir, h.Label)
	h.programs.Store(h.machine.Start())
	h.powered = true
	h.transport = &http.Transport{DialContext: h.dial, MaxIdleConnsPerHost: 8}
	h.transport.DisableCompression = h.Label != "c2" // it is slow, so one host is enough
	c.writeConfig(h)
	c.hosts = append(c.hosts, h)
	return h
}

func (h *host) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return h.programs.Load().Dial(ctx, new(net.Dialer), network, address)
}

func (h *host) powerOn() {
	if !h.powered {
		h.powered = true
		h.rebooted.Store(time.Now().UnixNano())
		h.programs.Store(h.machine.Start())
		for _, b := range h.backends {
			b.listen(h)
		}
	}
}

// startAgent starts the agent of a host, and tells the model.
func (c *cluster) startAgent(h *host) {
	c.launch(h)
	c.world.Started(h.Host)
	c.registered(h)
	if h.Server {
		c.world.Election()
	}
	c.disturbed()
}

// launch powers a host on if necessary, and starts its agent as the program does.
func (c *cluster) launch(h *host) {
	h.setLinks(true)
	c.startProcess(h)
}

// startProcess is like launch, with the addresses that the host has now.
func (c *cluster) startProcess(h *host) {
	h.powerOn()
	maps.DeleteFunc(h.saved.maintenance, func(_ string, m maintenance) bool { return m.drain })
	if c.Enrolled {
		h.followDataDir()
	}
	options := config.LoadOptions{Paths: []string{h.configDir()}, Flags: object{"data_dir": h.dataDir()}, Host: &h.links}
	cfg, attempt, err := config.Begin(options.Load, config.ReadFiles(options.Paths))
	if h.wrongSettings {
		if err == nil {
			broken("wrong settings fail one start", "%s starts at once", h.Label)
		}
		_ = attempt.Failed(err) // the unit starts the agent again
		cfg, _, err = config.Begin(options.Load, config.ReadFiles(options.Paths))
	}
	if err != nil {
		broken("every agent starts", "%s refuses its configuration: %v", h.Label, err)
	}
	h.process, h.gone, h.disk = h.machine.Start(), new(atomic.Bool), &faultyDisk{dir: filepath.Join(h.dataDir(), "raft"), tally: c.tally, dc: h.Datacenter}
	h.delay = delaytest.New()
	h.agent, err = agent.New(cfg, agent.Options{
		Version: "0.0.0-test", LogOutput: agentLog{c.log, h.Label, h.gone}, LoadConfig: options.Load, Network: h.process, OpenRaftBackend: h.disk.open,
		Host: &h.links, Resolve: c.joinName.resolve, FallbackEpoch: "test", OwnDelay: h.delay.Meter,
	})
	if err == nil {
		err = h.agent.Start()
	}
	if err != nil {
		broken("every agent starts", "%s: %v", h.Label, err)
	}
}

// agentLog writes an agent's lines to the log of the run, until its process ends.
type agentLog struct {
	to   *runLog
	name string
	gone *atomic.Bool
}

func (l agentLog) Write(line []byte) (int, error) {
	if !l.gone.Load() {
		_, rest, _ := bytes.Cut(line, []byte(" ")) // the run's log has the time
		l.to.write(l.name, rest)
	}
	return len(line), nil
}

// stopAgent ends an agent, and tells the model. how is stop, kill or power-cut.
func (c *cluster) stopAgent(h *host, how string) {
	if h.agent != nil {
		c.world.Stopped(h.Label, how != "power-cut")
	}
	if how == "power-cut" {
		c.world.LostPower(h.Label)
	}
	c.terminate(h, how)
	if h.Server {
		c.world.Election()
	}
	c.disturbed()
}

func (c *cluster) terminate(h *host, how string) {
	if how == "stop" && h.answers() && h.disk.fault() == "" {
		if err := h.agent.Close(); err != nil {
			broken("every agent stops", "%s: %v", h.Label, err)
		}
	}
	synctest.Wait()
	if h.agent != nil {
		// The goroutines of a dead agent still run until Close. They keep the old directory, and its next life gets a copy.
		old := h.dataDir()
		h.lives++
		copyDir(old, h.dataDir())
	}
	if how == "power-cut" {
		h.machine.PowerOff()
		h.powered = false
		h.losePageCache()
	}
	c.reap(h)
}

// reap cuts an agent off from network and disk, and closes it in the background.
func (c *cluster) reap(h *host) {
	if h.process == nil {
		return
	}
	h.gone.Store(true)
	h.process.Kill()
	h.disk.set("gone")

	delay := h.delay
	delay.Stop()
	if a, dir := h.agent, filepath.Dir(h.disk.dir); a != nil {
		c.background.Go(func() {
			delay.Resume()
			defer delay.Stop()

			_ = a.Close()         // it has lost its network and its disk
			_ = os.RemoveAll(dir) // the run's directory is removed anyway
		})
	}
	h.agent, h.process, h.disk, h.paused, h.expelled = nil, nil, nil, false, false
}
