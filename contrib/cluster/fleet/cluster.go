//go:build linux

// Package fleet runs real programs for tests, fault injection and benchmarks: any [Process], one [Agent], or a [Cluster]
// in 127.0.0.0/8.
package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// awaitTimeout limits a call of Await.
	awaitTimeout = 30 * time.Second
	// attemptTimeout limits each attempt within it.
	attemptTimeout = 2 * time.Second
)

// Options describe a cluster.
type Options struct {
	Muster  string // path of the binary
	Dir     string // for data and logs
	Net     string // first three octets of all addresses; agents count from .1, servers first
	Servers int
	Spares  int // additional servers, which Start does not start
	Clients int
}

// Cluster is a set of agents, which may be running or not.
type Cluster struct {
	Agents  []*Agent // servers first, then spare ones, then clients
	servers int
	spares  int
	http    *http.Client
	token   string // set by Enroll
}

// New returns a cluster whose agents are not started.
func New(o Options) *Cluster {
	c := &Cluster{servers: o.Servers, spares: o.Spares, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4}}}
	var join []string
	for i := range o.Servers {
		join = append(join, "-retry-join", fmt.Sprintf("%s.%d", o.Net, i+1))
	}
	all := o.Servers + o.Spares
	for i := range all + o.Clients {
		name, args := fmt.Sprintf("c%d", i-all+1), join
		if i < all {
			name, args = fmt.Sprintf("s%d", i+1), append([]string{"-server", "-bootstrap-expect", strconv.Itoa(o.Servers)}, join...)
		}
		a := NewAgent(o.Muster, filepath.Join(o.Dir, name), name, fmt.Sprintf("%s.%d", o.Net, i+1), args...)
		if i >= all {
			a.Settings["leave_on_terminate"] = false
		}
		c.Agents = append(c.Agents, a)
	}
	return c
}

// Start starts every agent but the spare ones, and waits until they are a cluster that answers.
func (c *Cluster) Start(ctx context.Context) error {
	for _, a := range slices.Concat(c.Servers(), c.Clients()) {
		if err := a.Start(); err != nil {
			return err
		}
	}
	if err := c.AwaitHealthy(ctx); err != nil {
		return fmt.Errorf("formation: %w", err)
	}
	return nil
}

// Servers returns the initial servers.
func (c *Cluster) Servers() []*Agent { return c.Agents[:c.servers] }

// Spares returns the servers that are started later, if at all.
func (c *Cluster) Spares() []*Agent { return c.Agents[c.servers : c.servers+c.spares] }

// Clients returns the agents without a vote.
func (c *Cluster) Clients() []*Agent { return c.Agents[c.servers+c.spares:] }

// Running returns the agents that run.
func (c *Cluster) Running() []*Agent { return running(c.Agents) }

func running(all []*Agent) []*Agent {
	return slices.DeleteFunc(slices.Clone(all), func(a *Agent) bool { return !a.Running() })
}

// Last returns the last client.
func (c *Cluster) Last() *Agent { return c.Agents[len(c.Agents)-1] }

// KillAll kills every process.
func (c *Cluster) KillAll() error {
	var errs []error
	for _, a := range c.Agents {
		errs = append(errs, a.Stop(syscall.SIGKILL))
	}
	c.http.CloseIdleConnections()
	return errors.Join(errs...)
}

// Text is a response body that is not JSON.
type Text string

// Call sends an HTTP request to an agent. It decodes the JSON response unless into is nil. A *Text receives the raw
// body.
func (c *Cluster) Call(ctx context.Context, a *Agent, method, path string, body any, into any) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, a.HTTP()+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	if c.token != "" {
		req.Header.Set("X-Consul-Token", c.token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s on %s: %s: %s", method, path, a.Name, resp.Status, bytes.TrimSpace(text))
	}
	if into == nil {
		return nil
	}
	if t, ok := into.(*Text); ok {
		*t = Text(text)
		return nil
	}
	return json.Unmarshal(text, into)
}

// Await polls until ready returns no error.
func Await(ctx context.Context, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for {
		try, done := context.WithTimeout(ctx, attemptTimeout)
		err := ready(try)
		done()
		if err == nil {
			return nil
		}
		if wait.Sleep(ctx, 10*time.Millisecond) != nil {
			return err
		}
	}
}

// AwaitHealthy waits until all running servers are voters and all running agents answer DNS.
func (c *Cluster) AwaitHealthy(ctx context.Context) error {
	if err := Await(ctx, c.CheckVoters); err != nil {
		return err
	}
	for _, a := range c.Running() {
		if err := c.AwaitUp(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// CheckVoters returns nil if there is a leader and the voters are exactly the running servers.
func (c *Cluster) CheckVoters(ctx context.Context) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	var conf struct {
		Servers []struct {
			Node   string
			Voter  bool
			Leader bool
		}
	}
	if err := c.Call(ctx, leader, "GET", "/v1/operator/raft/configuration", nil, &conf); err != nil {
		return err
	}
	voters := 0
	for _, s := range conf.Servers {
		if s.Voter {
			voters++
		}
	}
	if want := len(c.voters()); voters != want || len(conf.Servers) != want {
		return fmt.Errorf("%d voters of %d raft servers, want %d", voters, len(conf.Servers), want)
	}
	return nil
}

// voters returns the running servers.
func (c *Cluster) voters() []*Agent { return running(c.Agents[:c.servers+c.spares]) }

// Leader returns the leader, if all running servers agree on it.
func (c *Cluster) Leader(ctx context.Context) (*Agent, error) {
	agreed := ""
	for _, a := range c.voters() {
		var addr string
		if err := c.Call(ctx, a, "GET", "/v1/status/leader", nil, &addr); err != nil {
			return nil, err
		}
		if addr == "" || agreed != "" && agreed != addr {
			return nil, fmt.Errorf("no agreed leader: %q and %q", agreed, addr)
		}
		agreed = addr
	}
	for _, a := range c.voters() {
		if strings.HasPrefix(agreed, a.IP+":") {
			return a, nil
		}
	}
	return nil, fmt.Errorf("the leader %q is not running", agreed)
}

// AwaitUp waits for an agent's first good answer, and then marks it as up.
func (c *Cluster) AwaitUp(ctx context.Context, a *Agent) error {
	err := Await(ctx, func(context.Context) error {
		got, err := Query(a.DNS(), "consul.service.consul", time.Second)
		if err == nil && got != Found {
			err = fmt.Errorf("%s answers %s", a.Name, got)
		}
		return err
	})
	if err == nil {
		a.setUp(true)
	}
	return err
}
