//go:build linux

package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"muster/catalog/pkg/wait"
)

const (
	requestInterval = 200 * time.Millisecond
	// patience is how long a caller waits for the lookup and the reply together.
	patience = 2 * second
)

// callers makes requests on some hosts, and counts those that are lost.
type callers struct {
	work sync.WaitGroup

	mu         sync.Mutex
	made, lost map[*host]int
}

// startCallers makes requests for a time. A slow request does not delay the next. request gets its number, and reports
// whether it has succeeded.
func startCallers(ctx context.Context, hosts []*host, request func(h *host, n int) bool, length time.Duration) *callers {
	c := &callers{made: map[*host]int{}, lost: map[*host]int{}}
	end := time.Now().Add(length)

	for _, h := range hosts {
		c.work.Go(func() {
			for n := 0; time.Now().Before(end) && ctx.Err() == nil; n++ {
				c.work.Go(func() { c.count(h, request(h, n)) })
				_ = wait.Sleep(ctx, requestInterval) // the loop tests the context
			}
		})
	}
	return c
}

func (c *callers) count(h *host, succeeded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.made[h]++
	if !succeeded {
		c.lost[h]++
	}
}

// percentLost waits for the last request, and returns the result for some hosts.
func (c *callers) percentLost(hosts []*host) float64 {
	c.work.Wait()

	made, lost := 0, 0
	for _, h := range hosts {
		made += c.made[h]
		lost += c.lost[h]
	}
	return 100 * float64(lost) / float64(made)
}

// callService asks the host's own agent for web or api in turn, and sends a request to the first address.
func callService(h *host, n int) bool {
	deadline := time.Now().Add(patience)
	name := []string{"web", "api"}[n%2]

	packed, err := h.exchange("udp", "127.0.0.1:8600", addressQuery(name, 0), deadline)
	var answer dnsmessage.Message
	if err != nil || answer.Unpack(packed) != nil {
		return false
	}

	addrs := addressesIn(&answer)
	if len(addrs) == 0 {
		return false
	}

	reply, err := h.exchange("tcp", netip.AddrPortFrom(addrs[0], 8080).String(), []byte("GET / HTTP/1.0\r\n\r\n"), deadline)
	return err == nil && strings.Contains(string(reply), " 200 ")
}

// readKeys reads one key and a list of keys in turn. A client asks the leader for the first, and any server for the second.
func readKeys(h *host, n int) bool {
	path := []string{"/v1/kv/lock/" + h.name, "/v1/kv/lock/?keys"}[n%2]
	_, err := callWithin[any](5*second, h, http.MethodGet, path, "")
	return err == nil
}

// exchange sends a message from the host, and returns the start of the reply.
func (h *host) exchange(network, addr string, message []byte, deadline time.Time) (_ []byte, err error) {
	var conn net.Conn
	err = h.ns.do(func() error {
		conn, err = (&net.Dialer{Deadline: deadline}).Dial(network, addr)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	if err := conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if _, err := conn.Write(message); err != nil {
		return nil, err
	}

	reply := make([]byte, 1500)
	n, err := io.ReadAtLeast(conn, reply, 1)
	return reply[:n], err
}
