//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// busyTime is how long agents are short of CPU.
const busyTime = 25 * second

// freeze stops a host's agent for a time.
func (c *cluster) freeze(h *host, d time.Duration) {
	agent := h.agent.Process()
	c.check(agent.Signal(syscall.SIGSTOP))
	c.sleep(d)
	c.check(agent.Signal(syscall.SIGCONT))
}

// during repeats a step for a time.
func (c *cluster) during(d time.Duration, step func()) {
	for end := time.Now().Add(d); c.ctx.Err() == nil && time.Now().Before(end); {
		step()
	}
}

func agentFreezes(c *cluster) figures {
	began := time.Now()
	c.freeze(c.clients[0], 4*second)
	return c.measure(began, began)
}

// agentFreezesBehindFirewall lets the servers reach only the ports of the cluster.
func agentFreezesBehindFirewall(c *cluster) figures {
	c.check(c.bridge.drop("iifname " + ports(c.servers) + " tcp flags == syn tcp dport != 8300-8302"))
	return agentFreezes(c)
}

// agentStarves gives an instance 100 default checks, and its agent about a hundredth of the time.
func agentStarves(c *cluster) figures {
	h := c.clients[0]
	for n := range 100 {
		check := fmt.Sprintf(`{"Name": "more%d", "ServiceID": "web", "HTTP": "http://127.0.0.1:8080/", "Status": "passing"}`, n)
		_, err := call[any](h, http.MethodPut, "/v1/agent/check/register", check)
		c.check(err)
	}
	c.sleep(3 * second)

	began := time.Now()
	c.during(busyTime, func() {
		c.freeze(h, 150*time.Millisecond)
		c.sleep(time.Millisecond)
	})
	return c.measure(began, began)
}

// serversStutter freezes each server again and again for under a second, while a client writes.
func serversStutter(c *cluster) figures {
	began := time.Now()

	var work sync.WaitGroup
	for _, h := range c.servers {
		work.Go(func() {
			c.during(busyTime, func() {
				c.sleep(50*time.Millisecond + rand.N(100*time.Millisecond))
				c.freeze(h, 300*time.Millisecond+rand.N(700*time.Millisecond))
			})
		})
	}

	var writes, failed atomic.Int32
	c.during(busyTime-5*second, func() {
		work.Go(func() {
			writes.Add(1)
			if _, err := callWithin[bool](12*second, c.clients[0], http.MethodPut, "/v1/kv/a", "x"); err != nil {
				failed.Add(1)
			}
		})
		c.sleep(second / 2)
	})
	work.Wait()

	if 10*failed.Load() > writes.Load() {
		c.fail(fmt.Errorf("%d of %d writes are lost, which is more than one in ten", failed.Load(), writes.Load()))
	}
	return c.measure(began, began)
}
