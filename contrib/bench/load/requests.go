package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"muster/contrib/bench/names"
)

// apiConn is a connection to the agent's HTTP API. It uses less CPU than net/http's client, which leaves more for the
// agent.
type apiConn struct {
	conn net.Conn
	in   *bufio.Reader
	out  bytes.Buffer
}

const requestTimeout = time.Minute

func dialAPI(addr string) (*apiConn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &apiConn{conn: conn, in: bufio.NewReader(conn)}, nil
}

func (d *apiConn) close() { d.conn.Close() }

// put sends v as JSON; any status but 200 is an error.
func (d *apiConn) put(path string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	d.out.Reset()
	fmt.Fprintf(&d.out, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n",
		path, d.conn.RemoteAddr(), len(body))
	d.out.Write(body)
	if err := d.conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return err
	}
	if _, err := d.conn.Write(d.out.Bytes()); err != nil {
		return err
	}
	res, err := http.ReadResponse(d.in, nil)
	if err != nil {
		return fmt.Errorf("answer to PUT %s: %w", path, err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return fmt.Errorf("answer to PUT %s: %w", path, err)
	}
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("PUT %s: %s: %.200s", path, res.Status, text)
	}
	return nil
}

// runWorkers runs n workers concurrently, and returns the sum of their counts and their errors.
func runWorkers(n int, work func(worker int) (int, error)) (int, error) {
	done, errs := make([]int, n), make([]error, n)
	var all sync.WaitGroup
	for w := range n {
		all.Go(func() { done[w], errs[w] = work(w) })
	}
	all.Wait()
	total := 0
	for _, d := range done {
		total += d
	}
	return total, errors.Join(errs...)
}

// registration is a body of catalog/register.
type registration struct {
	Node           string
	Address        string   `json:",omitempty"`
	SkipNodeUpdate bool     `json:",omitempty"`
	Service        *service `json:",omitempty"`
	Check          *check
}

type service struct {
	ID, Service, Address string
	Port                 int
	Tags                 []string
	Meta                 map[string]string
}

type check struct {
	CheckID, Name, Status, Output, ServiceID, Type, Interval, Timeout string
}

// register puts every instance of the set into the catalog.
func register(o options) (int, error) {
	var next atomic.Int64
	return runWorkers(o.clients, func(int) (int, error) {
		d, err := dialAPI(o.http)
		if err != nil {
			return 0, err
		}
		defer d.close()
		for done := 0; ; done++ {
			n := int(next.Add(1)) - 1
			if n >= o.set.Len() {
				return done, nil
			}
			if err := d.put("/v1/catalog/register", fullRegistration(o.set.Instance(n))); err != nil {
				return done, err
			}
		}
	})
}

// fullRegistration returns the registration of an instance, its node and its check.
func fullRegistration(i names.Instance) registration {
	return registration{
		Node: i.Node, Address: i.NodeAddress.String(),
		Service: &service{
			ID: i.ID, Service: i.Service, Address: i.Address.String(), Port: names.Port,
			Tags: []string{"v1", "production"}, Meta: map[string]string{"version": "1.4.2", "host": i.Node},
		},
		Check: checkOf(i, "passing"),
	}
}

func checkOf(i names.Instance, status string) *check {
	code := map[string]string{"passing": "200 OK", "critical": "503 Service Unavailable"}[status]
	return &check{
		CheckID: "service:" + i.ID, Name: "Service '" + i.Service + "' check", Status: status, ServiceID: i.ID,
		Output: fmt.Sprintf("HTTP GET http://%s:%d/health: %s", i.Address, names.Port, code),
		Type:   "http", Interval: "10s", Timeout: "5s",
	}
}

// churn fails and restores instances at a steady rate, round-robin over the services, with one request per change. At
// the end all instances pass.
func churn(o options) (int, error) {
	workers := min(o.clients, o.rate, o.set.Services)
	end := time.Now().Add(o.period)
	return runWorkers(workers, func(worker int) (int, error) {
		d, err := dialAPI(o.http)
		if err != nil {
			return 0, err
		}
		defer d.close()
		interval := time.Second * time.Duration(workers) / time.Duration(o.rate)
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for done := 0; ; done++ {
			if done > 0 && done%2 == 0 && time.Now().After(end) {
				return done, nil
			}
			if err := d.put("/v1/catalog/register", change(o.set, worker, workers, done)); err != nil {
				return done, err
			}
			<-tick.C
		}
	})
}

// change returns a worker's nth change. An even change fails an instance of the worker's next service, and an odd one
// restores it.
func change(set names.Set, worker, workers, n int) registration {
	own := (set.Services - worker + workers - 1) / workers // services of this worker
	i := set.Instance(worker + n/2%own*workers)
	status := "critical"
	if n%2 == 1 {
		status = "passing"
	}
	return registration{Node: i.Node, SkipNodeUpdate: true, Check: checkOf(i, status)}
}

// lookUpAll resolves every service once and checks the number of addresses.
func lookUpAll(o options) (int, error) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, o.dns)
	}}
	var next atomic.Int64
	return runWorkers(o.clients, func(int) (int, error) {
		for done := 0; ; done++ {
			n := int(next.Add(1)) - 1
			if n >= o.set.Services {
				return done, nil
			}
			if err := lookUp(resolver, o.set.QName(n)+".", o.set.Each); err != nil {
				return done, err
			}
		}
	})
}

func lookUp(resolver *net.Resolver, name string, want int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	got, err := resolver.LookupNetIP(ctx, "ip4", name)
	if err != nil {
		return err
	}
	if len(got) != want {
		return fmt.Errorf("%s has %d addresses, want %d", name, len(got), want)
	}
	return nil
}
