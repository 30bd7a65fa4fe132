package compat

import (
	"bufio"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

// TestLoneServerRestarts checks that a lock held through a client agent survives a kill and restart of the only server.
// Watches and new requests wait for the server.
func TestLoneServerRestarts(t *testing.T) {
	w := testEnv
	server := w.agent("lone", 30, "-server", "-bootstrap")
	guest := w.agent("guest", 31, "-retry-join", server.IP)
	guest.more = `{"performance": {"rpc_hold_timeout": "60s"}}` // allows for a busy machine
	for _, a := range []*agent{server, guest} {
		if err := a.start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { a.kill() })
	}
	for _, a := range []*agent{server, guest} {
		if err := a.await(2); err != nil {
			t.Fatal(err)
		}
	}
	f := newFlow(t, guest)
	lock, err := f.LockOpts(&api.LockOptions{Key: f.key("l"), SessionTTL: "120s"})
	f.ok(err)
	lost, err := lock.Lock(nil)
	f.ok(err)
	server.kill()
	read := make(chan error, 1)
	go func() {
		pair, _, err := f.KV().Get(f.key("l"), &api.QueryOptions{RequireConsistent: true})
		if err == nil && (pair == nil || pair.Session == "") {
			t.Errorf("the lock after the restart: %+v", pair)
		}
		read <- err
	}()
	<-time.After(500 * time.Millisecond) // longer than an immediate failure would take
	if err := server.start(); err != nil {
		t.Fatal(err)
	}
	f.ok(soon(f, "a read while the server was away", read))
	_, err = f.KV().Put(&api.KVPair{Key: f.key("after"), Value: []byte("v")}, nil)
	f.ok(err)
	select {
	case <-lost:
		t.Error("the lock was lost")
	default:
	}
	f.ok(lock.Unlock())
}

// TestOrderlyRestarts restarts a client agent and its only server, with programs at each of them. Nothing else changes
// in the cluster, so a program that loses something gets no second chance from a later update.
func TestOrderlyRestarts(t *testing.T) {
	server := testEnv.agent("quiet", 32, "-server", "-bootstrap")
	client := testEnv.agent("quiet-client", 33, "-retry-join", server.IP)
	client.more = `{"performance": {"rpc_hold_timeout": "60s"}}` // allows for a busy machine
	agents := []*agent{server, client}
	for _, a := range agents {
		if err := a.start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(a.kill)
	}

	for _, a := range agents {
		if err := a.await(2); err != nil {
			t.Fatal(err)
		}
	}

	var checks []func()
	for _, a := range agents {
		f := newFlow(t, a)
		f.prefix += "-" + a.Name
		checks = append(checks, f.keepRoutes(), f.keepLock(), f.keepLockCommand(), f.keepWatches())
	}

	for _, a := range agents {
		time.Sleep(2 * time.Second) // for all programs to wait in a blocking query
		if err := a.Stop(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := a.start(); err != nil {
			t.Fatal(err)
		}
		if err := a.await(4); err != nil { // each node has Fabio's service, with one more check
			t.Fatal(err)
		}
	}

	for _, check := range checks {
		check()
	}
}

// The following methods start a program, and return a function that checks it after the restarts.

func (f *flow) keepRoutes() (check func()) {
	name := f.key("shop")
	f.ok(f.Agent().ServiceRegister(&api.AgentServiceRegistration{
		Name: name, Port: 8080, Tags: []string{fabioTag + name},
		Check: &api.AgentServiceCheck{TTL: "1h", Status: api.HealthPassing},
	}))
	proxy := f.startFabio(name)
	f.until("Fabio has a route", func() bool { return proxy.routes.Load() == 1 })

	return func() {
		f.is("routing tables without the route at "+f.agent.Name, proxy.losses.Load(), int32(0))
		f.ok(f.Agent().ServiceDeregister(name))
		f.until("Fabio follows a change", func() bool { return proxy.routes.Load() == 0 })
	}
}

// The client's lock bears errors only with MonitorRetries, as with Consul.
func (f *flow) keepLock() (check func()) {
	lock, err := f.LockOpts(&api.LockOptions{Key: f.key("l"), SessionTTL: "120s", MonitorRetries: 60, MonitorRetryTime: time.Second})
	f.ok(err)
	lost, err := lock.Lock(nil)
	f.ok(err)

	return func() {
		select {
		case <-lost:
			f.Errorf("the client's lock at %s is lost", f.agent.Name)
		default:
			f.ok(lock.Unlock())
		}
	}
}

func (f *flow) keepLockCommand() (check func()) {
	command := f.lockCommand(holding, "-monitor-retry", "10")
	command.held(f)
	return func() { command.end(f) }
}

// keepWatches starts the client's watch and `muster watch`.
func (f *flow) keepWatches() (check func()) {
	seen := f.watch(map[string]any{"type": "keyprefix", "prefix": f.key("w/")})

	command := exec.CommandContext(f.Context(), testEnv.binary,
		"watch", "-http-addr", f.agent.http(), "-type", "keyprefix", "-prefix", f.key("w/"), "cat; echo")
	out, err := command.StdoutPipe()
	f.ok(err)
	f.ok(command.Start())
	f.Cleanup(func() { _ = command.Wait() }) // the end of the test kills it

	printed := make(chan bool, 1)
	go func() {
		found := false
		for lines := bufio.NewScanner(out); !found && lines.Scan(); {
			found = strings.Contains(lines.Text(), f.key("w/after"))
		}
		printed <- found
	}()

	return func() {
		f.put("w/after")()
		f.sees(seen, f.key("w/after"))
		f.is("muster watch reports a change at "+f.agent.Name, soon(f, "muster watch", printed), true)
	}
}
