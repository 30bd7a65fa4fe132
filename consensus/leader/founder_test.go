package leader

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/consensus"
	"muster/consensus/gossip"
)

// freshServer is a server without raft state.
type freshServer struct {
	id       string
	sees     func() []gossip.Member
	promises *Promises
	mu       sync.Mutex
	cluster  []consensus.Server // nil until it has state
}

func (n *freshServer) HasState() bool { n.mu.Lock(); defer n.mu.Unlock(); return n.cluster != nil }

func (n *freshServer) Bootstrap(servers []consensus.Server) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cluster != nil {
		return errors.New("has state")
	}
	n.cluster = servers
	return nil
}

// runFounders runs a Founder for each server. sees lists, by ID, the servers that each one sees, including itself.
func runFounders(t *testing.T, expect int, sees map[string]string, run time.Duration, down ...string) map[string]*freshServer {
	t.Helper()
	all := map[string]*freshServer{}
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), run)
		defer cancel()
		var running sync.WaitGroup
		for id, membersChanged := range sees {
			n := &freshServer{id: "id-" + id}
			n.promises = &Promises{HasState: n.HasState}
			n.sees = func() []gossip.Member {
				var out []gossip.Member
				for _, words := range strings.Split(membersChanged, ", ") {
					if m := member(t, words, now); m.Server {
						m.Expect = expect
						out = append(out, m)
					}
				}
				return out
			}
			all[n.id] = n
		}
		byAddress := map[string]*freshServer{}
		for id, n := range all {
			byAddress["10.0.0."+id[len(id)-1:]+":8300"] = n
		}
		for _, id := range down {
			delete(byAddress, "10.0.0."+id[len(id)-1:]+":8300")
		}
		for _, n := range all {
			f := &Founder{
				ID: n.id, Expect: expect, Replica: n, Promises: n.promises, Logger: slog.New(slog.DiscardHandler),
				Servers: func() ([]gossip.Member, <-chan struct{}) { return n.sees(), nil },
				Ask: func(_ context.Context, address, founder string) (bool, error) {
					if byAddress[address] == nil {
						return false, errors.New("unreachable")
					}
					return byAddress[address].promises.Give(founder), nil
				},
			}
			running.Go(func() { f.Run(ctx) })
		}
		running.Wait()
	})
	return all
}

func founders(all map[string]*freshServer) []string {
	var out []string
	for id, n := range all {
		if n.cluster != nil {
			out = append(out, id)
		}
	}
	return out
}

func TestOneServerBootstraps(t *testing.T) {
	everybody := "s1 server, s2 server, s3 server, c4"
	for _, tc := range []struct {
		name string
		sees map[string]string
		down []string
		want string // the founder, "" for none
		size int
	}{
		{"three who have met", map[string]string{"s1": everybody, "s2": everybody, "s3": everybody}, nil, "id-s1", 3},
		{"two of three", map[string]string{"s1": "s1 server, s2 server", "s2": "s1 server, s2 server"}, nil, "", 0},
		{"one is dead", map[string]string{"s1": "s1 server, s2 server, s3 server failed"}, nil, "", 0},
		{"one cannot be reached", map[string]string{"s1": everybody, "s2": everybody, "s3": everybody}, []string{"s3"}, "", 0},
		{"clients do not count", map[string]string{"s1": "s1 server, s2 server, c3, c4"}, nil, "", 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			all := runFounders(t, 3, tc.sees, time.Minute, tc.down...)
			got := founders(all)
			if strings.Join(got, " ") != tc.want {
				t.Fatalf("founders %q, want %q", got, tc.want)
			}
			if tc.want != "" && len(all[tc.want].cluster) != tc.size {
				t.Errorf("cluster of %v", all[tc.want].cluster)
			}
		})
	}
}

// Only one server bootstraps, although two see enough others.
func TestNoSecondBootstrap(t *testing.T) {
	for range 20 { // they wake in random order
		all := runFounders(t, 3, map[string]string{
			"s1": "s1 server, s2 server, s3 server",
			"s2": "s2 server, s3 server, s4 server",
			"s3": "s1 server, s2 server, s3 server, s4 server",
			"s4": "s2 server, s3 server, s4 server",
		}, 10*time.Second)
		if got := founders(all); len(got) > 1 {
			t.Fatalf("founders %q", got)
		}
	}
}

func TestPromises(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := false
		p := &Promises{HasState: func() bool { return state }}
		for _, c := range []struct {
			founder string
			want    bool
		}{{"a", true}, {"a", true}, {"b", false}} {
			if got := p.Give(c.founder); got != c.want {
				t.Errorf("promise to %s: %v", c.founder, got)
			}
		}
		time.Sleep(promiseTTL)
		if !p.Give("b") || p.Give("a") {
			t.Error("a promise ends")
		}
		state = true
		if p.Give("b") {
			t.Error("a server with state makes none")
		}
	})
}
