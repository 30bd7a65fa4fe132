//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/miekg/dns"
)

func hasRecords(n int) func(*dns.Msg) bool {
	return func(m *dns.Msg) bool { return len(m.Answer) == n }
}

func isStale(m *dns.Msg) bool {
	opt := m.IsEdns0()
	return opt != nil && slices.ContainsFunc(opt.Option, func(o dns.EDNS0) bool {
		e, ok := o.(*dns.EDNS0_EDE)
		return ok && e.InfoCode == dns.ExtendedErrorCodeStaleAnswer
	})
}

// shows waits until the reply to the plain query is good, unless one of the steps before has failed.
func (e *estate) shows(ctx context.Context, good func(*dns.Msg) bool, steps ...error) error {
	if err := errors.Join(steps...); err != nil {
		return err
	}
	return e.target().await(ctx, rows[0].question, good)
}

func (e *estate) loseServer(ctx context.Context) error {
	return e.shows(ctx, isStale, e.server.Stop(syscall.SIGKILL))
}

func (e *estate) loseMajority(ctx context.Context) error {
	e.asked = e.second
	return errors.Join(e.awaitNames(ctx), e.loseServer(ctx))
}

// restartAlone restarts the client without a server. That keeps it as it is just after any restart: with only the
// catalog from its disk.
func (e *estate) restartAlone(ctx context.Context) error {
	return errors.Join(e.asked.Stop(syscall.SIGTERM), e.server.Stop(syscall.SIGKILL), e.run(ctx, e.asked))
}

// setDNSToken hides one instance of web.
func (e *estate) setDNSToken(ctx context.Context) error {
	const rules = `node_prefix "" {policy = "read"} service_prefix "" {policy = "read"} query_prefix "" {policy = "read"}
node "web-0" {policy = "deny"}`
	const secret = "5f0c8a52-7d0e-4c57-9a3b-0d5f1f6b2c11"
	token := object{"SecretID": secret, "Policies": []object{{"Name": "bench"}}}
	return e.shows(ctx, hasRecords(web.size-1),
		e.call(ctx, e.server, "PUT /v1/acl/policy", object{"Name": "bench", "Rules": rules}, nil),
		e.call(ctx, e.server, "PUT /v1/acl/token", token, nil),
		e.call(ctx, e.asked, "PUT /v1/agent/token/dns", object{"Token": secret}, nil))
}

func (e *estate) sign(ctx context.Context) error {
	return e.shows(ctx, hasRecords(web.size+1), // with the signature
		e.call(ctx, e.server, "PUT /v1/operator/dnssec", object{"Action": "enable"}, nil))
}

// setMost sets the status of two thirds of the instances.
func (e *estate) setMost(ctx context.Context, status string) error {
	return errors.Join(
		e.register(ctx, e.server, web, web.size*2/3, status),
		e.register(ctx, e.server, big, big.size*2/3, status))
}

func (e *estate) brake(ctx context.Context) error {
	return e.shows(ctx, hasRecords(web.size), e.setMost(ctx, "critical"))
}

func (e *estate) startSlowly(ctx context.Context) error {
	if err := errors.Join(e.setMost(ctx, "critical"), e.setMost(ctx, "passing")); err != nil {
		return err
	}
	return e.target().await(ctx, "web.service.consul SRV", func(m *dns.Msg) bool {
		return slices.ContainsFunc(m.Answer, func(rr dns.RR) bool {
			srv, ok := rr.(*dns.SRV)
			return ok && srv.Weight > 1 // a slow start scales the weights
		})
	})
}

// announceFailures adds a client with instances of web and big, which fails after the server has died.
func (e *estate) announceFailures(ctx context.Context) error {
	other := e.add("c2", "-retry-join", e.server.IP)
	other.Settings["services"] = []object{{"name": web.name}, {"name": big.name}}
	other.Settings["check"] = object{"id": "up", "name": "up", "ttl": "1h", "status": "passing"}
	if err := e.shows(ctx, hasRecords(web.size+1), e.run(ctx, other)); err != nil {
		return err
	}
	return e.shows(ctx, hasRecords(web.size),
		e.server.Stop(syscall.SIGKILL),
		e.call(ctx, other, "PUT /v1/agent/check/fail/up", nil, nil),
		e.shows(ctx, isStale))
}

// churn fails and restores an instance of web and one of big until the estate stops.
func (e *estate) churn(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	e.stopChurn = func() error {
		cancel()
		return <-ended
	}
	go func() {
		defer close(ended)
		began, tick := time.Now(), time.Tick(time.Second/time.Duration(e.m.rate))
		for n := 0; ; n++ {
			<-tick
			err := e.register(ctx, e.server, []service{web, big}[n%2], 1, []string{"critical", "passing"}[n/2%2])
			if ctx.Err() != nil {
				fmt.Printf("churn: %.0f changes a second\n", float64(n)/time.Since(began).Seconds())
				return
			}
			if err != nil {
				ended <- err
				return
			}
		}
	}()
	return nil
}
