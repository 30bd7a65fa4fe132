package consul

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// fakeConsul imitates a Consul agent, with fault injection.
type fakeConsul struct {
	*httptest.Server
	mu       sync.Mutex
	rows     *table
	identity identity
	restored notify.Notifier
	refuse   bool           // refuse all writes
	oldToken bool           // refuse the sync's own keys
	go127    bool           // do not escape the characters that replace bytes
	sent     map[string]int // bytes of responses, by path
	lost     bool           // serve an empty catalog
	// faults lists the outcomes of the next requests: an HTTP status, or 0 for a slow response.
	faults    []int
	conns     atomic.Int64
	peakConns atomic.Int64 // peak number of connections
}

// identity is what an agent says about itself.
type identity struct {
	leader      string
	isMuster    bool
	hidesLeader bool // as with http_config.block_endpoints
}

// ourServers stands for the raft configuration of the muster cluster that syncs.
func ourServers() []string { return []string{"10.0.0.1:8310", "10.0.0.2:8310"} }

var realConsul = identity{leader: "10.1.0.1:8300"}

// maxClientConns is how many connections Consul allows a client.
const maxClientConns = 200

func newFakeConsul(t *testing.T) *fakeConsul {
	f := &fakeConsul{rows: newTable(t), identity: realConsul, sent: map[string]int{}}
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

func (f *fakeConsul) client(t *testing.T) *client.Client {
	api, err := client.New(client.Config{Addr: f.URL, MaxConns: MaxConns, Timeout: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(api.Close)
	return api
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

// resetIndex stores all rows again under low indexes, and wakes blocking queries, as a snapshot restore does.
func (f *fakeConsul) resetIndex() {
	f.mu.Lock()
	defer f.mu.Unlock()
	old, all := f.rows.state.Snapshot(), &command.Batch{}
	for _, h := range HostsOf(old) {
		all.Commands = append(all.Commands, &command.Register{Node: *h.Node})
		for _, i := range h.Instances {
			all.Commands = append(all.Commands, &command.Register{Node: *h.Node, Instance: i})
		}
		all.Commands = append(all.Commands, &command.Register{Node: *h.Node, Checks: h.Checks})
	}
	pairs, _ := old.Pairs("")
	for _, p := range pairs {
		all.Commands = append(all.Commands, &command.SetKey{Key: []byte(p.Key), Value: p.Value})
	}
	ids := f.rows.ids
	f.rows = newTable(f.rows.t)
	f.rows.ids = ids
	f.rows.apply(all)
	f.restored.Notify()
}

func (f *fakeConsul) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	status := -1
	self := f.identity
	if len(f.faults) > 0 {
		status, f.faults = f.faults[0], f.faults[1:]
	}
	if f.refuse && r.Method != http.MethodGet || f.oldToken && strings.HasPrefix(r.URL.Path, kvRoute+recordPrefix) {
		status = http.StatusForbidden
	}
	f.mu.Unlock()
	switch {
	case status > 0:
		http.Error(w, http.StatusText(status), status)
		return
	case status == 0:
		if wait.Sleep(r.Context(), 50*time.Millisecond) != nil {
			return
		}
	}
	body, _ := io.ReadAll(r.Body)
	key, isKey := strings.CutPrefix(r.URL.Path, kvRoute)
	switch {
	case r.URL.Path == "/v1/status/leader" && self.hidesLeader:
		http.Error(w, "Endpoint is blocked by agent configuration", http.StatusForbidden)
	case r.URL.Path == "/v1/status/leader":
		io.WriteString(w, strconv.Quote(self.leader))
	case r.URL.Path == "/v1/health/live" && self.isMuster:
		w.WriteHeader(http.StatusOK)
	case r.Method == http.MethodGet:
		f.block(w, r)
	case path.Clean(r.URL.Path) != strings.TrimSuffix(r.URL.Path, "/"):
		w.WriteHeader(http.StatusMovedPermanently)
	case r.URL.Path == "/v1/txn":
		f.transact(w, body)
	case isKey:
		index, _ := strconv.ParseUint(r.URL.Query().Get("cas"), 10, 64)
		var c command.Command = &command.SetKey{Key: []byte(key), Value: body, CAS: r.URL.Query().Has("cas"), Index: index}
		if r.Method == http.MethodDelete {
			c = &command.DeleteKey{Key: []byte(key), CAS: r.URL.Query().Has("cas"), Index: index}
		}
		f.do(func(b *table) { io.WriteString(w, strconv.FormatBool(b.apply(c).OK)) })
	default:
		f.write(w, r.URL.Path, body)
	}
}

// transact runs the first operation of a transaction.
func (f *fakeConsul) transact(w http.ResponseWriter, body []byte) {
	var ops []struct{ KV txnKey }
	if err := json.Unmarshal(body, &ops); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	op := ops[0].KV
	c := map[string]command.Command{
		"cas":        &command.SetKey{Key: []byte(op.Key), Value: op.Value, Flags: op.Flags, CAS: true, Index: op.Index},
		"delete-cas": &command.DeleteKey{Key: []byte(op.Key), CAS: true, Index: op.Index},
	}[op.Verb]
	f.do(func(b *table) {
		if !b.apply(c).OK {
			w.WriteHeader(http.StatusConflict)
		}
	})
}

// find answers a read. As in Consul, most indexes are those of whole tables.
func (f *fakeConsul) find(r *http.Request) (any, state.QueryIndex) {
	s := f.rows.state.Snapshot()
	dir, name := path.Split(r.URL.Path)
	rows := []listed{}
	switch key, isKey := strings.CutPrefix(r.URL.Path, kvRoute); {
	case isKey && len(r.URL.Query()) == 0:
		_, all := s.Pairs("")
		if p, _ := s.Pair(key); p != nil {
			return []*catalog.Pair{p}, all
		}
		return nil, all
	case isKey:
		return s.Pairs(key)
	case r.URL.Path == nodesRoute:
		out := []wireHost{}
		for _, h := range HostsOf(s) {
			if !f.lost {
				out = append(out, wiredHost(h))
			}
		}
		return out, s.RowsIndex()
	case dir == nodeRoute && s.Node(name) != nil:
		return wiredHost(Host{s.Node(name), s.InstancesOn(name), s.ChecksOn(name)}), s.RowsIndex()
	case dir == "/v1/catalog/node/":
		return s.Node(name), s.RowsIndex()
	case r.URL.Path == "/v1/catalog/nodes":
		nodes, index := s.Nodes()
		for _, n := range nodes {
			rows = append(rows, listed{n.Name, n.ModifyIndex})
		}
		return rows, index
	case r.URL.Path == "/v1/catalog/services":
		names, _ := s.Services()
		return names, s.RowsIndex()
	case dir == "/v1/catalog/service/":
		for _, i := range s.InstancesOf(name) {
			if !r.URL.Query().Has("tag") {
				rows = append(rows, listed{i.Node, i.ModifyIndex})
			}
		}
		return rows, s.ServiceIndex(name)
	case dir == "/v1/health/state/":
		checks, index := s.ChecksIn(catalog.Status(name))
		for _, c := range checks {
			rows = append(rows, listed{c.Node, c.ModifyIndex})
		}
		return rows, index
	}
	return nil, state.QueryIndex{}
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
func (f *fakeConsul) block(w http.ResponseWriter, r *http.Request) {
	past, _ := strconv.ParseUint(r.URL.Query().Get("index"), 10, 64)
	longest, _ := time.ParseDuration(r.URL.Query().Get("wait"))
	over := time.After(longest)
	for {
		f.mu.Lock()
		found, index := f.find(r)
		restored := f.restored.Changed()
		f.mu.Unlock()
		if index.Index == 0 {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		if index.Index != past {
			text, _ := json.Marshal(found)
			f.mu.Lock()
			if f.go127 {
				text = []byte(strings.NewReplacer(`\\`, `\\`, `\ufffd`, "\ufffd").Replace(string(text)))
			}
			f.sent[r.URL.Path] += len(text)
			f.mu.Unlock()
			w.Header().Set("X-Consul-Index", strconv.FormatUint(index.Index, 10))
			w.Write(text)
			return
		}
		select {
		case <-index.Changed:
		case <-restored:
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
