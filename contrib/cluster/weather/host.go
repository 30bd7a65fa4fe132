//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"muster/catalog/stats"
	"muster/contrib/cluster/fleet"

	"golang.org/x/net/dns/dnsmessage"
)

// host is a namespace with an agent. A client also has a backend and a lock.
type host struct {
	name   string
	addr   netip.Addr
	server bool
	zone   string // empty outside the incidents of zones
	ns     namespace

	otherRelease bool // it may not know the newest keys

	agent   *fleet.Agent
	backend *http.Server // nil while it is down
	session string
	dns     net.Conn

	mu      sync.Mutex
	answers []answer
}

// answer is a reply of the host's DNS for the service web.
type answer struct {
	at    time.Time
	addrs []netip.Addr
}

// configure creates the host's agent. Its API and DNS listen on the namespace's loopback.
func (h *host) configure(program, dir string) {
	h.agent = fleet.NewAgent(program, dir, h.name, h.addr.String(), "-client", "127.0.0.1")
	config := map[string]any{
		"leave_on_terminate": false,
		"retry_join":         []string{"10.77.0.1", "10.77.0.2", "10.77.0.3"}, "retry_interval": "1s", "encrypt": "d2VhdGhlci13ZWF0aGVyIQ==",
	}
	if h.server {
		config["server"], config["bootstrap_expect"] = true, servers
	} else {
		config["service"] = service("web")
	}
	h.agent.Settings = config
}

// service returns the definition of an instance at the host's backend.
func service(name string) map[string]any {
	check := map[string]string{"http": "http://127.0.0.1:8080/", "interval": "1s", "timeout": "10s"}
	return map[string]any{"name": name, "port": 8080, "check": check}
}

func (h *host) startAgent() error { return h.ns.do(h.agent.Start) }

func (h *host) killAgent() { _ = h.agent.Stop(syscall.SIGKILL) } // SIGKILL cannot be refused

func (h *host) startBackend() error {
	return h.ns.do(func() error {
		l, err := net.Listen("tcp4", ":8080")
		if err == nil {
			backend := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
			h.backend = backend
			go func() { _ = backend.Serve(l) }() // until stopBackend
		}
		return err
	})
}

func (h *host) stopBackend() {
	if h.backend != nil {
		_ = h.backend.Close()
		h.backend = nil
	}
}

// call sends a request to the host's agent, and decodes the reply.
func call[T any](h *host, method, path, body string) (reply T, err error) {
	return callWithin[T](3*time.Second, h, method, path, body)
}

func callWithin[T any](timeout time.Duration, h *host, method, path, body string) (reply T, err error) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, network, addr string) (c net.Conn, err error) {
		err = h.ns.do(func() error { c, err = net.Dial(network, addr); return err })
		return c, err
	}}
	req, err := http.NewRequest(method, "http://127.0.0.1:8500"+path, bytes.NewBufferString(body))
	if err != nil {
		return reply, err
	}
	resp, err := (&http.Client{Transport: transport, Timeout: timeout}).Do(req)
	if err != nil {
		return reply, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(resp.Body)
		return reply, fmt.Errorf("%s on %s: %s: %s", path, h.name, resp.Status, text)
	}
	if resp.ContentLength != 0 {
		err = json.NewDecoder(resp.Body).Decode(&reply)
	}
	return reply, err
}

// stats returns the figures of `muster info`. There are none if the agent does not answer.
func (h *host) stats() stats.Values {
	self, _ := call[struct{ Stats stats.Values }](h, http.MethodGet, "/v1/agent/self", "")
	return self.Stats
}

const queryInterval = 50 * time.Millisecond

// watch records the host's answers until ctx ends. It records nothing while the agent does not answer.
func (h *host) watch(ctx context.Context) {
	buf := make([]byte, 1500)
	for id := uint16(0); ctx.Err() == nil; id++ {
		next := time.Now().Add(queryInterval)
		_ = h.dns.SetDeadline(next)
		_, err := h.dns.Write(addressQuery("web", id))
		for err == nil {
			var n int
			var reply dnsmessage.Message
			if n, err = h.dns.Read(buf); err == nil && reply.Unpack(buf[:n]) == nil {
				h.record(&reply)
			}
		}
		time.Sleep(time.Until(next))
	}
}

func addressQuery(service string, id uint16) []byte {
	name := dnsmessage.MustNewName(service + ".service.consul.")
	question := dnsmessage.Question{Name: name, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}

	// Without EDNS, Consul answers with only three addresses.
	edns := dnsmessage.Resource{Body: &dnsmessage.OPTResource{}}
	_ = edns.Header.SetEDNS0(1232, dnsmessage.RCodeSuccess, false) // never fails

	m := dnsmessage.Message{Header: dnsmessage.Header{ID: id}, Questions: []dnsmessage.Question{question}}
	m.Additionals = []dnsmessage.Resource{edns}
	query, _ := m.Pack() // it is valid
	return query
}

func addressesIn(reply *dnsmessage.Message) (addrs []netip.Addr) {
	for _, r := range reply.Answers {
		if body, is := r.Body.(*dnsmessage.AResource); is {
			addrs = append(addrs, netip.AddrFrom4(body.A))
		}
	}
	return addrs
}

func (h *host) record(reply *dnsmessage.Message) {
	a := answer{at: time.Now(), addrs: addressesIn(reply)}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.answers = append(h.answers, a)
}

// answersSince returns the recorded answers from a time on.
func (h *host) answersSince(t time.Time) []answer {
	h.mu.Lock()
	defer h.mu.Unlock()
	first, _ := slices.BinarySearchFunc(h.answers, t, func(a answer, t time.Time) int { return a.at.Compare(t) })
	return slices.Clone(h.answers[first:])
}
