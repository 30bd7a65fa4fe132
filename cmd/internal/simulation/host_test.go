package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/memnet"
	"muster/cmd/internal/agent"
	"muster/cmd/internal/config"
	"muster/cmd/internal/simulation/history"
	"muster/cmd/internal/simulation/model"
)

// host is a machine with an agent, the backends of its services, and the programs that use the agent over loopback.
type host struct {
	model.Host
	addr    netip.Addr
	machine *memnet.Host
	dir     string // has the configuration, and a data directory for each life of the agent
	lives   int
	flushed map[string][]byte // see flush

	agent   *agent.Agent // nil: not running
	process *memnet.Process
	gone    *atomic.Bool // set when the process ends, to silence its log
	paused  bool
	disk    *faultyDisk

	programs  atomic.Pointer[memnet.Process]
	powered   bool
	transport *http.Transport
	backends  map[string]*backend // by instance

	files  map[string]registration // by instance
	saved  saved
	backup *backup
	locked bool // it has taken its lock once
}

// saved is what an agent keeps in its data directory.
type saved struct {
	services    map[string]registration // registered over HTTP, by instance
	maintenance map[string]bool         // by instance; "" is the node
}

func (s saved) clone() saved {
	out := saved{map[string]registration{}, map[string]bool{}}
	maps.Copy(out.services, s.services)
	maps.Copy(out.maintenance, s.maintenance)
	return out
}

func (h *host) homeServer() bool { return h.Name[0] == 's' }
func (h *host) open() bool       { return h.Name[0] == 'o' }
func (h *host) answers() bool    { return h.agent != nil && !h.paused }
func (h *host) dataDir() string  { return filepath.Join(h.dir, fmt.Sprint("data", h.lives)) }

func addressOf(kind string, n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, byte(strings.Index("scor", kind)), byte(n)})
}

// addHost adds a host whose agent does not run yet.
func (c *cluster) addHost(kind string, n int) *host {
	h := &host{addr: addressOf(kind, n), files: map[string]registration{}, saved: saved{}.clone(), backends: map[string]*backend{}}
	h.Host = model.Host{Name: fmt.Sprint(kind, n), Datacenter: model.Home, Address: h.addr.String(), Server: kind == "s" || kind == "r"}
	if h.Settings = c.Settings[h.Name]; h.Server {
		h.Settings = c.Settings["servers"]
	}
	if kind == "r" {
		h.Datacenter = "dc2"
	}
	h.machine, h.dir = c.net.AddHost(h.addr), filepath.Join(c.dir, h.Name)
	h.programs.Store(h.machine.Start())
	h.powered = true
	h.transport = &http.Transport{DialContext: h.dial, MaxIdleConnsPerHost: 8}
	c.writeConfig(h)
	c.hosts = append(c.hosts, h)
	return h
}

func (h *host) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return h.programs.Load().Dial(ctx, new(net.Dialer), network, address)
}

// startAgent powers a host on if necessary, and starts its agent as the program does.
func (c *cluster) startAgent(h *host) {
	if !h.powered {
		h.powered = true
		h.programs.Store(h.machine.Start())
		for _, b := range h.backends {
			b.listen(h)
		}
	}
	options := config.LoadOptions{
		Paths: []string{filepath.Join(h.dir, "config")}, Flags: object{"data_dir": h.dataDir()},
		HostAddrs: func() ([]netip.Addr, error) { return []netip.Addr{h.addr}, nil },
	}
	load := func() (config.Config, error) { return config.Load(options) }
	cfg, err := load()
	if err != nil {
		broken("every agent starts", "%s refuses its configuration: %v", h.Name, err)
	}
	h.process, h.gone, h.disk = h.machine.Start(), new(atomic.Bool), &faultyDisk{dir: filepath.Join(h.dataDir(), "raft")}
	h.agent, err = agent.New(cfg, agent.Options{
		Version: "0.0.0-test", LogOutput: agentLog{c.log, h.Name, h.gone}, LoadConfig: load, Network: h.process, OpenRaftBackend: h.disk.open,
	})
	if err == nil {
		err = h.agent.Start()
	}
	if err != nil {
		broken("every agent starts", "%s: %v", h.Name, err)
	}
	c.world.Started(h.Host)
	c.registered(h)
	if h.Server {
		c.world.Election()
	}
	c.disturbed()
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

// stopAgent ends an agent: how is stop, kill or power-cut.
func (c *cluster) stopAgent(h *host, how string) {
	if h.agent != nil {
		c.world.Stopped(h.Name, how != "power-cut")
	}
	if how == "stop" && h.answers() && h.disk.fault() == "" {
		if err := h.agent.Close(); err != nil {
			broken("every agent stops", "%s: %v", h.Name, err)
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
	if h.Server {
		c.world.Election()
	}
	c.disturbed()
}

// reap cuts an agent off from network and disk, and closes it in the background.
func (c *cluster) reap(h *host) {
	if h.process == nil {
		return
	}
	h.gone.Store(true)
	h.process.Kill()
	h.disk.set("gone")
	if a, dir := h.agent, filepath.Dir(h.disk.dir); a != nil {
		c.exiting.Go(func() {
			_ = a.Close()         // it has lost its network and its disk
			_ = os.RemoveAll(dir) // the run's directory is removed anyway
		})
	}
	h.agent, h.process, h.disk, h.paused = nil, nil, nil, false
}

// reply is an HTTP response. The status is 0 if there is none.
type reply struct {
	status int
	body   string
}

func (r reply) String() string { return fmt.Sprintf("%d %.500s", r.status, r.body) }

// outcome says what a reply to a write promises.
func (r reply) outcome() model.Outcome {
	switch {
	case r.status == http.StatusOK:
		return model.Done
	case r.status/100 == 4, strings.Contains(r.body, "nothing was written"):
		return model.Refused
	}
	return model.Unknown
}

// decode parses a successful reply.
func decode[T any](r reply) (v T, err error) {
	if r.status != http.StatusOK {
		return v, errors.New(r.String())
	}
	return v, json.Unmarshal([]byte(r.body), &v)
}

// withToken adds a token to each request.
type withToken struct {
	next  http.RoundTripper
	token string
}

func (t withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Consul-Token", t.token)
	return t.next.RoundTrip(r)
}

func (h *host) endpoint() history.Endpoint {
	return history.Endpoint{Agent: h.Name, Transport: withToken{h.transport, managementToken}}
}

// call sends a request to the host's agent, with the management token.
func (h *host) call(method, path, body string) reply {
	return h.callWith(managementToken, method, path, body)
}

func (h *host) callWith(token, method, path, body string) reply {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://127.0.0.1:8500"+path, strings.NewReader(body))
	must(err)
	resp, err := withToken{h.transport, token}.RoundTrip(req)
	if err != nil {
		return reply{body: err.Error()}
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return reply{body: err.Error()}
	}
	return reply{resp.StatusCode, string(data)}
}

// insist repeats a request until it succeeds. It is for a cluster that is just starting.
func (h *host) insist(method, path, body string) reply {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		r := h.call(method, path, body)
		if r.status == http.StatusOK {
			return r
		}
		if time.Now().After(deadline) {
			broken("a new cluster works", "%s %s at %s: %v", method, path, h.Name, r)
		}
	}
}
