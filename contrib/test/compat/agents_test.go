package compat

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/hashicorp/consul/api"

	"muster/contrib/cluster/fleet"
)

// agent is a muster process on an address of its own.
type agent struct {
	*fleet.Agent
	more string // additional configuration, as JSON
}

// http returns the host:port of the agent's API.
func (a *agent) http() string { return a.IP + ":8500" }

// startWithin limits an agent's start. It allows for a busy machine.
const startWithin = 60 * time.Second

// settings is the configuration of all agents. Check updates are sent immediately, and script checks are allowed.
const settings = `{
	"enable_script_checks": true, "check_update_interval": "0s", "leave_on_terminate": false,
	"enable_debug": true,
	"node_meta": {"rack": "r1"}
}`

// start starts all agents and waits until each sees its whole cluster.
func (w *environment) start() error {
	w.single = w.agent("single", 10, "-server", "-bootstrap")
	for i := 1; i <= 3; i++ {
		w.servers = append(w.servers, w.agent("server"+strconv.Itoa(i), i, "-server", "-bootstrap-expect", "3", "-retry-join", w.net+".1"))
	}
	w.client = w.agent("client1", 4, "-retry-join", w.net+".1", "-retry-join", w.net+".2")
	for _, a := range w.all() {
		if err := a.start(); err != nil {
			return err
		}
	}
	for a, nodes := range map[*agent]int{w.single: 1, w.servers[0]: 4, w.servers[1]: 4, w.servers[2]: 4, w.client: 4} {
		if err := a.await(nodes); err != nil {
			return err
		}
	}
	return nil
}

func (w *environment) all() []*agent { return append([]*agent{w.single, w.client}, w.servers...) }

func (w *environment) agent(name string, number int, args ...string) *agent {
	return &agent{Agent: fleet.NewAgent(w.binary, filepath.Join(w.dir, name), name, fmt.Sprintf("%s.%d", w.net, number), args...)}
}

func (a *agent) start() error {
	for _, text := range []string{settings, cmp.Or(a.more, "{}")} {
		if err := json.Unmarshal([]byte(text), &a.Settings); err != nil {
			return fmt.Errorf("configuration of %s: %w", a.Name, err)
		}
	}
	return a.Start()
}

// await waits until an agent knows a leader and sees that many healthy nodes.
func (a *agent) await(nodes int) error {
	c, err := a.newClient(http.DefaultTransport)
	if err != nil {
		return err
	}
	var last error
	for deadline := time.Now().Add(startWithin); time.Now().Before(deadline); <-time.After(50 * time.Millisecond) {
		checks, _, err := c.Health().State(api.HealthPassing, nil)
		if last = err; err == nil && len(checks) == nodes {
			return nil
		}
		select {
		case <-a.Process().Exited():
			return errors.New(a.Name + " ended by itself; see its log")
		default:
		}
	}
	return fmt.Errorf("%s does not see %d healthy nodes: %w", a.Name, nodes, last)
}

func (a *agent) newClient(transport http.RoundTripper) (*api.Client, error) {
	cfg := api.DefaultConfig()
	cfg.Address = a.http()
	cfg.HttpClient = &http.Client{Transport: transport}
	return api.NewClient(cfg)
}

// kill kills an agent and waits for it to exit.
func (a *agent) kill() { _ = a.Stop(syscall.SIGKILL) } // SIGKILL cannot be refused

func (w *environment) stop() {
	for _, a := range w.all() {
		if a != nil {
			a.kill()
		}
	}
}
