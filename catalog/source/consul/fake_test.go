package consul

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// fakeConsul imitates a Consul agent, with fault injection.
type fakeConsul struct {
	*httptest.Server
	mu    sync.Mutex
	rows  *table
	shift uint64 // subtracted from reported indexes
	lost  bool   // serve an empty catalog
	// faults lists the outcomes of the next requests: an HTTP status, or 0 for a slow response.
	faults    []int
	conns     atomic.Int64
	peakConns atomic.Int64 // peak number of connections
}

// maxClientConns is how many connections Consul allows a client.
const maxClientConns = 200

func newFakeConsul(t *testing.T) *fakeConsul {
	f := &fakeConsul{rows: newTable(t)}
	f.Server = httptest.NewUnstartedServer(f)
	f.Config.ConnState = func(c net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			n := f.conns.Add(1)
			f.peakConns.Store(max(f.peakConns.Load(), n))
			if n > maxClientConns {
				c.Close()
			}
		case http.StateClosed:
			f.conns.Add(-1)
		}
	}
	f.Start()
	t.Cleanup(f.Close)
	return f
}

// do changes rows. Like Consul's agents, it then removes unknown rows from the agents' nodes.
func (f *fakeConsul) do(change func(*table)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(f.rows)
	snap := f.rows.state.Snapshot()
	for _, h := range HostsOf(snap) {
		for _, i := range h.Instances {
			if snap.Check(h.Node.Name, catalog.SerfHealth) != nil && i.Copied() {
				f.rows.apply(&command.Deregister{Node: h.Node.Name, ServiceID: i.ID})
			}
		}
	}
}

// resetIndex restarts the indexes, as a snapshot restore does.
func (f *fakeConsul) resetIndex() {
	f.do(func(b *table) {
		f.shift = b.index - 1
		b.set("consul1 10.1.0." + strconv.FormatUint(b.index%200+1, 10)) // wakes blocking queries
	})
}

func (f *fakeConsul) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	status := -1
	if len(f.faults) > 0 {
		status, f.faults = f.faults[0], f.faults[1:]
	}
	f.mu.Unlock()
	switch {
	case status > 0:
		http.Error(w, "rpc error making call: No cluster leader", status)
		return
	case status == 0:
		if wait.Sleep(r.Context(), 50*time.Millisecond) != nil {
			return
		}
	}
	body, _ := io.ReadAll(r.Body)
	switch key, isKey := strings.CutPrefix(r.URL.Path, "/v1/kv/"); {
	case isKey && r.Method == http.MethodGet:
		f.block(w, r, func(s *state.Snapshot) (any, state.QueryIndex) {
			pairs, queryIndex := s.Pairs(key)
			out := []map[string]any{}
			for _, p := range pairs {
				out = append(out, map[string]any{"Key": p.Key, "Value": p.Value, "Flags": p.Flags})
			}
			return out, queryIndex
		})
	case isKey && r.Method == http.MethodPut:
		f.do(func(b *table) { b.apply(&command.SetKey{Key: []byte(key), Value: body}) })
		io.WriteString(w, "true")
	case isKey:
		f.do(func(b *table) { b.apply(&command.DeleteKey{Key: []byte(key)}) })
		io.WriteString(w, "true")
	case r.URL.Path == nodesRoute:
		f.block(w, r, func(s *state.Snapshot) (any, state.QueryIndex) {
			out := []wireHost{}
			for _, h := range HostsOf(s) {
				if !f.lost {
					out = append(out, wiredHost(h))
				}
			}
			return out, s.RowsIndex()
		})
	case strings.HasPrefix(r.URL.Path, "/v1/health/"):
		node, ofNode := strings.CutPrefix(r.URL.Path, "/v1/health/node/")
		f.block(w, r, func(s *state.Snapshot) (any, state.QueryIndex) {
			checks, queryIndex := s.ChecksIn(catalog.Critical)
			if ofNode {
				checks = s.ChecksOn(node)
			}
			out := []nodeCheck{}
			for _, k := range checks {
				c := Change{Register: &command.Register{Checks: []*catalog.Check{k}}}
				_, body := c.request("")
				out = append(out, nodeCheck{k.Node, body.(wireRegister).Checks[0]})
			}
			return out, queryIndex
		})
	default:
		f.write(w, r.URL.Path, body)
	}
}

func (f *fakeConsul) write(w http.ResponseWriter, path string, body []byte) {
	var in struct {
		wireRegister
		ServiceID, CheckID string
	}
	if err := json.Unmarshal(body, &in); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	f.do(func(b *table) {
		if path == "/v1/catalog/deregister" {
			b.apply(&command.Deregister{Node: in.Node, ServiceID: in.ServiceID, CheckID: in.CheckID})
			return
		}
		host := wireHost{Node: in.Node, Address: in.Address, TaggedAddresses: in.TaggedAddresses, Meta: in.NodeMeta, Checks: in.Checks}
		if in.Service != nil {
			host.Services = []wireService{*in.Service}
		}
		h := host.host()
		c := &command.Register{Node: *h.Node, Checks: h.Checks}
		if len(h.Instances) > 0 {
			c.Instance = h.Instances[0]
		}
		b.apply(c)
	})
	io.WriteString(w, "true")
}

// block responds when the result is newer than the requested index, or the wait time has passed.
func (f *fakeConsul) block(w http.ResponseWriter, r *http.Request, find func(*state.Snapshot) (any, state.QueryIndex)) {
	past, _ := strconv.ParseUint(r.URL.Query().Get("index"), 10, 64)
	longest, _ := time.ParseDuration(r.URL.Query().Get("wait"))
	over := time.After(longest)
	f.mu.Lock()
	began := f.shift
	f.mu.Unlock()
	for {
		f.mu.Lock()
		snap, shift := f.rows.state.Snapshot(), f.shift
		found, queryIndex := find(snap)
		f.mu.Unlock()
		index := max(queryIndex.Index, shift+1) - shift
		if past == 0 || index > past || shift != began {
			w.Header().Set("X-Consul-Index", strconv.FormatUint(index, 10))
			_ = json.NewEncoder(w).Encode(found)
			return
		}
		select {
		case <-queryIndex.Changed:
		case <-over:
			past = 0
		case <-r.Context().Done():
			return
		}
	}
}

// wiredHost is the inverse of [wireHost.host].
func wiredHost(h Host) wireHost {
	n := h.Node
	out := wireHost{ID: n.ID, Node: n.Name, Address: n.Address, TaggedAddresses: n.TaggedAddresses, Meta: n.Meta, ModifyIndex: n.ModifyIndex}
	for _, i := range h.Instances {
		c := Change{Register: &command.Register{Node: *n, Instance: i}}
		_, body := c.request("")
		out.Services = append(out.Services, *body.(wireRegister).Service)
	}
	c := Change{Register: &command.Register{Node: *n, Checks: h.Checks}}
	_, body := c.request("")
	out.Checks = body.(wireRegister).Checks
	return out
}
