//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// job is some work whose cost may depend on a size.
type job struct {
	name       string
	size       int // the usual one
	unit       string
	steps      int // how often the work is repeated
	onlyMuster bool

	// prepare sets a site up, and returns the work that is measured.
	prepare func(ctx context.Context, s *site, size int) (step, error)
}

// step does a job's work for the nth time.
type step func(n int) error

// object is an object of JSON.
type object = map[string]any

func jobs() []job {
	return []job{
		{name: "a change of health, with a watcher of critical checks", size: 2000, unit: "instances", steps: 100, prepare: watchedChange},
		{name: "validate a JSON file on one line", size: 300, unit: "services", steps: 3, prepare: validate},
		{name: "a scrape of a client", size: 2000, unit: "instances", steps: 100, prepare: scrape},
		{name: "kv import", size: 1000, unit: "keys", steps: 1, prepare: importKeys},
		{name: "a transaction with 30 instances on new nodes", size: 2000, unit: "instances", steps: 30, prepare: newNodes},
		{name: "kv delete -recurse", size: 10_000, unit: "keys", steps: 1, prepare: deleteKeys},
		{name: "ten seconds of TCP checks", size: 100, unit: "checks", steps: 2, prepare: tcpChecks},
		{name: "ten seconds of idle TTL checks", size: 100, unit: "checks", steps: 2, prepare: ttlChecks},
		{name: "ten seconds of script checks", size: 10, unit: "checks", steps: 2, prepare: scriptChecks},
		{name: "muster status", size: 2000, unit: "instances", steps: 3, onlyMuster: true, prepare: status},
	}
}

func nodeOp(n int) object {
	node := object{"Node": fmt.Sprint("node-", n), "Address": fmt.Sprintf("10.1.%d.%d", n/250, n%250+1)}
	return object{"Node": object{"Verb": "set", "Node": node}}
}

func instanceOp(node, service int) object {
	name := fmt.Sprint("service-", service)
	instance := object{"ID": name, "Service": name, "Port": 8000, "Tags": []string{"v1"}}
	return object{"Service": object{"Verb": "set", "Node": fmt.Sprint("node-", node), "Service": instance}}
}

func checkOp(node, service int, status string) object {
	name := fmt.Sprint("service-", service)
	check := object{"Node": fmt.Sprint("node-", node), "CheckID": name, "Name": "up", "ServiceID": name, "Status": status}
	return object{"Check": object{"Verb": "set", "Check": check}}
}

// startWithCatalog starts a site with passing instances. Each node and each service has ten of them.
func startWithCatalog(ctx context.Context, s *site, instances int) error {
	if err := s.cluster.Start(ctx); err != nil {
		return err
	}

	var ops []object
	for node := range instances / 10 {
		ops = append(ops, nodeOp(node))
		for i := range 10 {
			service := node/10*10 + i
			ops = append(ops, instanceOp(node, service), checkOp(node, service, "passing"))
		}
	}
	return s.transact(ctx, ops)
}

// watchedChange fails a check or lets it recover, and waits until a blocking query has seen that.
func watchedChange(ctx context.Context, s *site, size int) (step, error) {
	if err := startWithCatalog(ctx, s, size); err != nil {
		return nil, err
	}

	index, err := criticalIndex(ctx, s, "0")
	return func(n int) error {
		woken := make(chan error, 1)
		go func() {
			var err error
			index, err = criticalIndex(ctx, s, index)
			woken <- err
		}()

		status := []string{"critical", "passing"}[n%2]
		if err := s.transact(ctx, []object{checkOp(0, 0, status)}); err != nil {
			return err
		}
		return <-woken
	}, err
}

// criticalIndex reads the critical checks as soon as they are newer than an index, and returns their index.
func criticalIndex(ctx context.Context, s *site, index string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, "GET", s.client.HTTP()+"/v1/health/state/critical?wait=20s&index="+index, nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	next := resp.Header.Get("X-Consul-Index")
	if resp.StatusCode != http.StatusOK || next == index {
		return "", fmt.Errorf("the watcher saw no change: %s", resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return next, err
}

// services returns definitions of services that all have the same check.
func services(count int, check object) []object {
	all := make([]object, count)
	for i := range all {
		name := fmt.Sprint("service-", i)
		all[i] = object{"id": name, "name": name, "port": 8000, "check": check}
	}
	return all
}

func validate(ctx context.Context, s *site, size int) (step, error) {
	check := object{"http": "http://127.0.0.1:8000/health", "interval": "10s"}
	path, err := s.save(object{"data_dir": s.dir, "bind_addr": "127.0.0.1", "services": services(size, check)})
	return func(int) error { return s.command(ctx, "validate", path) }, err
}

func scrape(ctx context.Context, s *site, size int) (step, error) {
	s.client.Settings["telemetry"] = object{"prometheus_retention_time": "10m"} // without it, Consul serves no metrics
	return func(int) error {
		return s.call(ctx, "GET", "/v1/agent/metrics?format=prometheus", nil, nil)
	}, startWithCatalog(ctx, s, size)
}

func keyName(n int) string { return fmt.Sprintf("app/%d/setting-%d", n/100, n) }

func keyValue(n int) []byte { return fmt.Appendf(nil, "%0100d", n) }

func importKeys(ctx context.Context, s *site, size int) (step, error) {
	keys := make([]object, size)
	for n := range keys {
		keys[n] = object{"key": keyName(n), "flags": 0, "value": keyValue(n)}
	}
	path, err := s.save(keys)
	if err != nil {
		return nil, err
	}

	return func(int) error { return s.command(ctx, "kv", "import", "@"+path) }, s.cluster.Start(ctx)
}

func newNodes(ctx context.Context, s *site, size int) (step, error) {
	const nodes = 30
	return func(n int) error {
		var ops []object
		for i := range nodes {
			node := size + n*nodes + i
			ops = append(ops, nodeOp(node), instanceOp(node, i))
		}
		return s.transact(ctx, ops)
	}, startWithCatalog(ctx, s, size)
}

func deleteKeys(ctx context.Context, s *site, size int) (step, error) {
	if err := s.cluster.Start(ctx); err != nil {
		return nil, err
	}

	ops := make([]object, size)
	for n := range ops {
		ops[n] = object{"KV": object{"Verb": "set", "Key": keyName(n), "Value": keyValue(n)}}
	}
	return func(int) error { return s.command(ctx, "kv", "delete", "-recurse", "app/") }, s.transact(ctx, ops)
}

func tcpChecks(ctx context.Context, s *site, size int) (step, error) {
	target, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { target.Close() })
	go func() {
		for {
			conn, err := target.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(io.Discard, conn) // until the check hangs up
			}()
		}
	}()

	return checksAtRest(ctx, s, services(size, object{"tcp": target.Addr().String(), "interval": "10s"}))
}

func ttlChecks(ctx context.Context, s *site, size int) (step, error) {
	return checksAtRest(ctx, s, services(size, object{"ttl": "1h", "status": "passing"}))
}

func scriptChecks(ctx context.Context, s *site, size int) (step, error) {
	s.client.Settings["enable_local_script_checks"] = true
	return checksAtRest(ctx, s, services(size, object{"args": []string{"/bin/true"}, "interval": "10s"}))
}

// checksAtRest gives the client services, and waits until their checks pass in the catalog. The work is to go on checking.
func checksAtRest(ctx context.Context, s *site, services []object) (step, error) {
	s.client.Settings["services"] = services
	if err := s.cluster.Start(ctx); err != nil {
		return nil, err
	}

	err := fleet.Await(ctx, func(ctx context.Context) error {
		var passing []struct{}
		if err := s.call(ctx, "GET", "/v1/health/state/passing", nil, &passing); err != nil {
			return err
		}
		if len(passing) < len(services)+len(s.cluster.Agents) { // each agent has a check too
			return fmt.Errorf("only %d checks pass", len(passing))
		}
		return nil
	})
	return func(int) error { return wait.Sleep(ctx, 10*time.Second) }, err
}

func status(ctx context.Context, s *site, size int) (step, error) {
	return func(int) error { return s.command(ctx, "status") }, startWithCatalog(ctx, s, size)
}
