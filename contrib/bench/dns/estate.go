//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"muster/contrib/bench/names"
	"muster/contrib/cluster/fleet"
)

// object is a JSON object.
type object = map[string]any

// service is registered in the catalog, with a node for each instance.
type service struct {
	name      string
	net, size int
}

var web, big, remote = service{"web", 1, 6}, service{"big", 2, 100}, service{"remote", 3, 6}

func (s service) address(dc, i int) string { return fmt.Sprintf("10.%d.%d.%d", dc, s.net, i+1) }

// estateZone returns the addresses of an estate's services as a zone.
func estateZone() []string {
	zone := zoneFile(names.Set{})
	for _, s := range []service{web, big} {
		for i := range s.size {
			zone = append(zone, fmt.Sprintf("%s.service.consul. A %s", s.name, s.address(1, i)))
		}
	}
	return zone
}

// estate is a server and a client in dc1, and a server in dc2. The agent that is asked has the servers' core to itself.
type estate struct {
	*fleet.Cluster
	state
	m                          *matrix
	server, second, far, asked *fleet.Agent
	token                      string       // of an enrolled cluster
	stopChurn                  func() error // nil without churn
}

func (m *matrix) newEstate(s state) *estate {
	return &estate{Cluster: fleet.New(fleet.Options{}), state: s, m: m}
}

func (e *estate) dir(agent, sub string) string { return filepath.Join(e.m.dir, e.name, agent, sub) }

// add adds an agent that is not started.
func (e *estate) add(name string, args ...string) *fleet.Agent {
	program, settings := e.m.muster, object{"dns_records": []string{"www A 192.0.2.1"}}
	if e.consul {
		program, settings = e.m.consul, object{"performance": object{"raft_multiplier": 1}}
	}
	if e.released {
		program = e.m.release
	}
	if !e.consul {
		settings["dns_config"] = object{"hosts_file": e.m.hostsFile}
	}
	if e.enrolled {
		args = []string{"-config-dir", e.dir(name, "conf")}
	}
	e.m.hosts++
	a := fleet.NewAgent(program, e.dir(name, ""), name, fmt.Sprint(e.m.net, ".", e.m.hosts), args...)
	a.Settings = object{
		"recursors": []string{e.m.upstream.addr()}, "disable_update_check": true, "leave_on_terminate": false,
		"retry_interval": "1s", "retry_interval_wan": "1s",
	}
	maps.Copy(a.Settings, settings)
	maps.Copy(a.Settings, e.settings)
	e.Agents = append(e.Agents, a)
	return a
}

// start brings the estate into its state.
func (e *estate) start(ctx context.Context) error {
	launch := e.launch
	if e.enrolled {
		launch = e.enroll
	}
	for _, step := range []func(context.Context) error{launch, e.fill, e.awaitNames} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if e.enter != nil {
		if err := e.enter(e, ctx); err != nil {
			return err
		}
	}
	_, err := output(exec.CommandContext(ctx, "taskset", "-a", "-p", "-c", e.m.core, strconv.Itoa(e.asked.PID())))
	return err
}

func (e *estate) launch(ctx context.Context) error {
	if e.pair {
		e.server = e.add("s1", "-server", "-bootstrap-expect", "2")
		e.second = e.add("s2", "-server", "-bootstrap-expect", "2", "-retry-join", e.server.IP)
	} else {
		e.server = e.add("s1", "-server", "-bootstrap-expect", "1")
	}
	e.far = e.add("far", "-server", "-bootstrap-expect", "1", "-datacenter", "dc2", "-retry-join-wan", e.server.IP)
	e.asked = e.add("c1", "-retry-join", e.server.IP)
	return e.run(ctx, e.Agents...)
}

// run starts agents and waits until they answer.
func (e *estate) run(ctx context.Context, agents ...*fleet.Agent) error {
	for _, a := range agents {
		if err := a.Start(); err != nil {
			return err
		}
	}
	for _, a := range agents {
		if err := e.AwaitUp(ctx, a); err != nil {
			return fmt.Errorf("%w: %s", err, a.Process().Log())
		}
	}
	return nil
}

// enroll is launch with muster init and muster enroll.
func (e *estate) enroll(ctx context.Context) error {
	var founded struct{ ClientInvitation string }
	setUp := func(a *fleet.Agent, verb string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, e.m.muster, verb, "-format", "json", "-node", a.Name, "-bind", a.IP,
			"-config-dir", e.dir(a.Name, "conf"), "-data-dir", e.dir(a.Name, "data"))
		cmd.Stdin = strings.NewReader(founded.ClientInvitation)
		out, err := output(cmd)
		if err != nil {
			return nil, err
		}
		return out, e.run(ctx, a)
	}
	e.server, e.asked = e.add("s1"), e.add("c1")
	out, err := setUp(e.server, "init")
	if err != nil {
		return err
	}
	token, err := os.ReadFile(e.dir("s1", "conf/tokens/management.token"))
	if err = errors.Join(err, json.Unmarshal(out, &founded)); err != nil {
		return err
	}
	e.token = strings.TrimSpace(string(token))
	_, err = setUp(e.asked, "enroll")
	return err
}

func output(cmd *exec.Cmd) ([]byte, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, fmt.Errorf("%s: %w: %s", cmd, err, exit.Stderr)
	}
	return out, err
}

// call sends a request such as "PUT /v1/x" with the estate's token.
func (e *estate) call(ctx context.Context, a *fleet.Agent, request string, body, into any) error {
	method, path, _ := strings.Cut(request, " ")
	if e.token != "" {
		path += "?token=" + e.token
	}
	return e.Call(ctx, a, method, path, body, into)
}

// register registers the first n instances of a service at a server.
func (e *estate) register(ctx context.Context, at *fleet.Agent, s service, n int, status string) error {
	dc := 1
	if at == e.far {
		dc = 2
	}
	instance := object{"ID": s.name, "Service": s.name, "Tags": []string{"v1", "blue"}}
	if !e.consul {
		instance["Guard"] = e.guard
		instance["DNS"] = object{"ALPN": []string{"h2"}}
		instance["Ports"] = []object{{"Name": "admin", "Port": names.Port, "Default": true}}
	}
	for i := range n {
		if err := e.call(ctx, at, "PUT /v1/catalog/register", object{
			"Node": fmt.Sprint(s.name, "-", i), "Address": s.address(dc, i), "Service": instance,
			"Check": object{"CheckID": "up", "Name": "up", "ServiceID": s.name, "Status": status},
		}, nil); err != nil {
			return err
		}
	}
	return nil
}

// listedHost is the name in the agents' hosts file.
const listedHost = "printer.lan"

// hostServices are the services whose instances have host names. %d stands for the number of an instance.
var hostServices = []struct {
	name, host string
	size       int
}{
	{"hosts40", "h%d." + outsideDomain, 40},
	{"hosts100", "h%d." + outsideDomain, 100},
	{"hosts600", "h%d." + outsideDomain, 600},
	{"aliases", "h%d.alias." + outsideDomain, 6},
	{"fleeting", "h%d.fleeting." + outsideDomain, 1},
	{"listed", listedHost, 1},
}

// registerHosts registers hostServices on the node cloud.
func (e *estate) registerHosts(ctx context.Context) error {
	var instances []object
	for _, s := range hostServices {
		for i := range s.size {
			host := strings.Replace(s.host, "%d", strconv.Itoa(i), 1)
			instances = append(instances, object{"ID": fmt.Sprint(s.name, "-", i), "Service": s.name, "Address": host, "Port": 80})
		}
	}
	return e.registerAll(ctx, "cloud", instances)
}

// registerAll registers instances on a node that exists.
func (e *estate) registerAll(ctx context.Context, node string, instances []object) error {
	const perTransaction = 64
	for some := range slices.Chunk(instances, perTransaction) {
		var operations []object
		for _, instance := range some {
			operations = append(operations, object{"Service": object{"Verb": "set", "Node": node, "Service": instance}})
		}
		if err := e.call(ctx, e.server, "PUT /v1/txn", operations, nil); err != nil {
			return err
		}
	}
	return nil
}

// wildcard returns a template that answers every name with a prefix from one service.
func wildcard(prefix, service string) string {
	return fmt.Sprintf(`{"Name": %q, "Template": {"Type": "name_prefix_match"}, "Service": {"Service": %q}}`, prefix, service)
}

// fill creates what the rows ask for.
func (e *estate) fill(ctx context.Context) error {
	errs := []error{e.call(ctx, e.server, "PUT /v1/catalog/register", json.RawMessage(
		`{"Node": "cloud", "Address": "db.`+outsideDomain+`", "Service": {"Service": "hosted", "Port": 5432}}`), nil)}
	for _, s := range []service{web, big, remote} {
		if s != remote {
			errs = append(errs, e.register(ctx, e.server, s, s.size, "passing"))
		}
		if e.far != nil {
			errs = append(errs, e.register(ctx, e.far, s, s.size, "passing"))
		}
	}
	if !e.consul {
		errs = append(errs, e.registerHosts(ctx))
	}
	for _, query := range []string{
		wildcard("to-web", web.name),
		wildcard("to-big", big.name),
		`{"Name": "near-agent", "Service": {"Service": "web", "Near": "_agent"}}`,
		`{"Name": "near-ip", "Service": {"Service": "web", "Near": "_ip"}}`,
		`{"Template": {"Type": "name_prefix_match"}, "Service": {"Service": "${name.full}", "Failover": {"NearestN": 1}}}`,
	} {
		errs = append(errs, e.call(ctx, e.server, "POST /v1/query", json.RawMessage(query), nil))
	}
	return errors.Join(errs...)
}

// awaitNames waits until the asked agent has the last writes of fill.
func (e *estate) awaitNames(ctx context.Context) error {
	if e.far == nil {
		return e.target().await(ctx, "web.query.consul A", hasRecords(web.size))
	}
	return e.target().await(ctx, "remote.query.consul A", hasRecords(remote.size))
}

func (e *estate) target() target {
	t := target{addr: e.asked.DNS(), signed: e.signed, pids: []int{e.asked.PID()}}
	if e.consul { // its client passes queries on
		t.pids = append(t.pids, e.server.PID(), e.far.PID())
		return t
	}
	t.metrics = func(ctx context.Context) (page fleet.Text, err error) {
		err = e.call(ctx, e.asked, "GET /metrics", nil, &page)
		return page, err
	}
	return t
}

func (e *estate) stop() (err error) {
	if e.stopChurn != nil {
		err = e.stopChurn()
	}
	return errors.Join(err, e.KillAll())
}
