package compat

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
)

// fabioTag starts the tags from which Fabio makes routes.
const fabioTag = "urlprefix-/"

// fabio sends the requests of the load balancer Fabio, for the routes of one service.
//
// Fabio waits for any check to change, and then reads the services whose checks pass. If the wait fails, it keeps its
// routes and waits again after a second. If the read of a service fails, that service has no routes until the next wait
// returns.
type fabio struct {
	client  *api.Client
	service string

	routes atomic.Int32 // in the present table
	losses atomic.Int32 // how often a table had fewer routes than the one before
}

// startFabio runs Fabio's loop until the test ends.
func (f *flow) startFabio(service string) *fabio {
	proxy := &fabio{client: f.Client, service: service}
	ctx := f.Context()
	ended := make(chan struct{})
	f.Cleanup(func() { <-ended })

	go func() {
		defer close(ended)
		wait := (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
		for ctx.Err() == nil {
			checks, meta, err := f.Health().State(api.HealthAny, wait)
			if err != nil {
				time.Sleep(time.Second)
				continue
			}

			routes := proxy.countRoutes(checks)
			if routes < proxy.routes.Swap(routes) {
				proxy.losses.Add(1)
			}
			wait.WaitIndex = meta.LastIndex
		}
	}()
	return proxy
}

func (p *fabio) countRoutes(checks api.HealthChecks) int32 {
	passes := func(c *api.HealthCheck) bool { return c.ServiceName == p.service && c.Status == api.HealthPassing }
	if !slices.ContainsFunc(checks, passes) {
		return 0
	}

	instances, _, err := p.client.Catalog().Service(p.service, "", &api.QueryOptions{RequireConsistent: true})
	if err != nil {
		return 0
	}
	return int32(len(instances))
}
