//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

// changeTimeout limits the wait for a change of a listing.
const changeTimeout = time.Minute

// listing returns the instances of a service that get requests now.
type listing func() (set, error)

// firstInstances returns the instances 0 to n-1.
func firstInstances(n int) set { return 1<<n - 1 }

// askDNS returns the instances in an agent's answer for a service.
func askDNS(a *fleet.Agent, service string) (set, error) {
	query, err := packQuery(service + ".service.consul")
	if err != nil {
		return 0, err
	}

	conn, err := net.Dial("udp", a.DNS())
	if err != nil {
		return 0, err
	}
	defer conn.Close()

	w := &watcher{conn: conn, query: query, base: firstIP}
	return w.poll(1, make([]byte, 4096))
}

// awaitListing waits until exactly the wanted ones among some instances are listed.
func awaitListing(ctx context.Context, listed listing, among, want set) error {
	began := time.Now()
	for {
		got, err := listed()
		if err == nil && got&among == want {
			return nil
		}
		if time.Since(began) > changeTimeout {
			return errors.Join(fmt.Errorf("the instances %03b are listed after %v, want %03b", got, changeTimeout, want), err)
		}

		// Consul's servers answer each query. So the pause grows with the wait, and adds at most 10 ms and 2 % to it.
		if err := wait.Sleep(ctx, 10*time.Millisecond+time.Since(began)/50); err != nil {
			return err
		}
	}
}
