package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/agent"
	"muster/cmd/internal/config"
	"muster/contrib/testkit/memnet"
)

// buggyTransport injects a bug between the clients and a correct agent.
type buggyTransport struct {
	agent  http.RoundTripper
	inject func(p *buggyTransport, r *http.Request) (*http.Response, error)
	// ofCatalog injects it into the requests for the catalog, instead of those for keys and locks.
	ofCatalog bool

	mu   sync.Mutex
	n    int
	kept map[string]*http.Request
	body map[string][]byte
}

// RoundTrip implements http.RoundTripper.
func (p *buggyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if p.ofCatalog != (strings.HasPrefix(r.URL.Path, "/v1/health/") || r.URL.Path == "/v1/txn") {
		return p.pass(r)
	}
	return p.inject(p, r)
}

// every returns true on every nth call.
func (p *buggyTransport) every(n int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.n++
	return p.n%n == 0
}

func (p *buggyTransport) pass(r *http.Request) (*http.Response, error) { return p.agent.RoundTrip(r) }

// repeat sends a write once more.
func (p *buggyTransport) repeat(r *http.Request) (*http.Response, error) {
	c := r.Clone(context.Background())
	var err error
	if c.Body, err = r.GetBody(); err != nil {
		return nil, err
	}
	return p.pass(c)
}

// fakeResponse returns a response that the agent did not send.
func fakeResponse(status int, body string) *http.Response {
	return &http.Response{StatusCode: status, Body: io.NopCloser(bytes.NewReader([]byte(body)))}
}

// drop discards a response.
func drop(resp *http.Response, err error) error {
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// bugs lists the injected bugs, each with the checkers that must find it.
var bugs = []struct {
	name   string
	by     []string
	inject func(p *buggyTransport, r *http.Request) (*http.Response, error)
}{
	{"none", nil, func(p *buggyTransport, r *http.Request) (*http.Response, error) { return p.pass(r) }},
	{"reads are served from a cache", []string{"order"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := p.pass(r)
		if err != nil || r.Method != http.MethodGet || resp.StatusCode != http.StatusOK {
			return resp, err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			return nil, err
		}
		stale := p.every(20)
		p.mu.Lock()
		defer p.mu.Unlock()
		if was, ok := p.body[r.URL.Path]; ok && stale {
			return fakeResponse(http.StatusOK, string(was)), nil
		}
		p.body[r.URL.Path] = body
		return fakeResponse(http.StatusOK, string(body)), nil
	}},
	{"a cas is applied again when its reply is lost", []string{"order", "facts", "chain"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		if !r.URL.Query().Has("cas") || !p.every(10) {
			return p.pass(r)
		}
		if err := drop(p.pass(r)); err != nil {
			return nil, err
		}
		return p.repeat(r)
	}},
	{"a set is applied again behind the next one", []string{"order", "facts"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := p.pass(r)
		if r.Method != http.MethodPut || r.URL.RawQuery != "" {
			return resp, err
		}
		keep := p.every(10)
		p.mu.Lock()
		late := p.kept[r.URL.Path]
		delete(p.kept, r.URL.Path)
		if keep {
			p.kept[r.URL.Path] = r
		}
		p.mu.Unlock()
		if late != nil {
			err = drop(p.repeat(late))
		}
		return resp, err
	}},
	{"writing the same value is a change", []string{"facts"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := p.pass(r)
		if r.Method != http.MethodPut || err != nil {
			return resp, err
		}
		body, err := r.GetBody()
		if err != nil {
			return nil, err
		}
		value, err := io.ReadAll(body)
		if err != nil {
			return nil, err
		}
		p.mu.Lock()
		same := bytes.Equal(p.body[r.URL.Path], value)
		p.body[r.URL.Path] = value
		p.mu.Unlock()
		if same {
			again := sideRequest(r, r.URL.Path+"?flags=1") // different flags are a change
			again.Body, again.ContentLength = io.NopCloser(bytes.NewReader(value)), int64(len(value))
			err = drop(p.pass(again))
		}
		return resp, err
	}},
	{"a write is acknowledged and forgotten", []string{"order", "chain"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut && p.every(20) {
			return fakeResponse(http.StatusOK, "true"), nil
		}
		return p.pass(r)
	}},
	{"a write is said to have failed", []string{"facts"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		if r.Method != http.MethodPut || !p.every(10) {
			return p.pass(r)
		}
		if err := drop(p.pass(r)); err != nil {
			return nil, err
		}
		return fakeResponse(http.StatusInternalServerError, nothingWritten), nil
	}},
}

// lockBugs lists the injected bugs, each with the checkers that must find it.
var lockBugs = []struct {
	name   string
	by     []string
	inject func(p *buggyTransport, r *http.Request) (*http.Response, error)
}{
	{"none", nil, func(p *buggyTransport, r *http.Request) (*http.Response, error) { return p.pass(r) }},
	{"the lock index does not rise", []string{"index"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		return p.rewritten(r, func(row map[string]any) { row["LockIndex"] = float64(1) })
	}},
	{"a copy of the catalog lags", []string{"catalog"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		return p.rewritten(r, func(row map[string]any) { row["ModifyIndex"] = row["ModifyIndex"].(float64) - 1 })
	}},
	{"the lock index falls", []string{"index"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		return p.rewritten(r, func(row map[string]any) { row["LockIndex"] = 1e6 - row["LockIndex"].(float64) })
	}},
	{"a session ends early", []string{"overlap", "early", "sight"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		id, renewal := strings.CutPrefix(r.URL.Path, "/v1/session/renew/")
		if !renewal || !p.every(5) {
			return p.pass(r)
		}
		resp, err := p.pass(r)
		if err == nil {
			err = drop(p.pass(sideRequest(r, "/v1/session/destroy/"+id)))
		}
		return resp, err
	}},
	{"a lock is taken from its holder", []string{"overlap", "sight"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := p.pass(r)
		session := r.URL.Query().Get("acquire")
		id, renewal := strings.CutPrefix(r.URL.Path, "/v1/session/renew/")
		p.mu.Lock()
		if session != "" {
			p.kept[session] = r
		}
		locked := p.kept[id]
		p.mu.Unlock()
		if renewal && locked != nil && err == nil && p.every(5) {
			err = drop(p.pass(sideRequest(r, locked.URL.Path+"?release="+id)))
		}
		return resp, err
	}},
	{"two are told that they hold a lock", []string{"early"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := p.pass(r)
		if r.URL.Query().Has("acquire") && err == nil && resp.StatusCode == http.StatusOK && p.every(10) {
			if err := drop(resp, nil); err != nil {
				return nil, err
			}
			return fakeResponse(http.StatusOK, "true"), nil
		}
		return resp, err
	}},
	{"locks know no delay", []string{"overlap"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		if r.URL.Path != "/v1/session/create" {
			return p.pass(r)
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		c := r.Clone(r.Context())
		body = bytes.ReplaceAll(body, []byte(`"200ms"`), []byte(`"0s"`))
		c.Body, c.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		return p.pass(c)
	}},
}

// sideRequest returns a PUT request to the same agent as r.
func sideRequest(r *http.Request, path string) *http.Request {
	req, err := http.NewRequestWithContext(context.Background(), http.MethodPut, "http://"+r.URL.Host+path, nil)
	if err != nil {
		panic(err) // the arguments are valid
	}
	return req
}

// rewritten forwards a request and modifies the rows in the response to a read.
func (p *buggyTransport) rewritten(r *http.Request, change func(row map[string]any)) (*http.Response, error) {
	resp, err := p.pass(r)
	if err != nil || r.Method != http.MethodGet || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	defer resp.Body.Close()
	var rows []map[string]any
	if err := json.NewDecoder(resp.Body).Decode(&rows); err != nil {
		return nil, err
	}
	for _, row := range rows {
		change(row)
	}
	body, err := json.Marshal(rows)
	return fakeResponse(http.StatusOK, string(body)), err
}

// The checkers find bugs that are injected in front of a correct agent.
func TestInjectedBugs(t *testing.T) {
	for _, bug := range slices.Concat(bugs, lockBugs) {
		t.Run(bug.name, func(t *testing.T) {
			// Whether a run shows a bug depends on the schedule, so there are several attempts.
			missing := slices.Clone(bug.by)
			for seed := uint64(0); seed == 0 || seed < 50 && len(missing) > 0; seed++ {
				var run *Run
				synctest.Test(t, func(t *testing.T) {
					via := &buggyTransport{agent: startAgent(t), inject: bug.inject, kept: map[string]*http.Request{}, body: map[string][]byte{}}
					via.ofCatalog = slices.Contains(bug.by, "catalog")
					run = Start(seed, 0, slices.Repeat([]Endpoint{{"n1", "n1", via}}, 6), "external")
					run.Hurry(time.Minute)
					time.Sleep(time.Second)
					run.Stop()
					run.ReadAll(Endpoint{"n1", "n1", via})
				})
				found := run.violations(0)
				if bug.by == nil && len(found) > 0 {
					t.Errorf("a correct agent is blamed: %q", found)
				}
				missing = slices.DeleteFunc(missing, func(checker string) bool { return found[checker] != nil })
			}
			if len(missing) > 0 {
				t.Errorf("these checkers find nothing: %v", missing)
			}
		})
	}
}

// startAgent starts a development agent on a network in memory, and returns a transport that reaches it.
func startAgent(t *testing.T) http.RoundTripper {
	cfg, err := config.Load(config.LoadOptions{Dev: true, Flags: map[string]any{"node_name": "n1"}})
	if err != nil {
		t.Fatal(err)
	}
	process := memnet.New(1).AddHost(netip.MustParseAddr("10.0.0.1")).Start()
	a, err := agent.New(cfg, agent.Options{Version: "0.0.0-test", LogOutput: io.Discard, Network: process})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
		process.Kill()
		time.Sleep(time.Minute) // memberlist's last timers
	})
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * time.Second)
	transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		return process.Dial(ctx, new(net.Dialer), network, address)
	}}
	c := client{Endpoint: Endpoint{"n1", "n1", transport}}
	if status, text, err := c.send(time.Second, http.MethodPut, "/v1/catalog/register", `{"Node": "external", "Address": "10.9.0.1"}`); status != http.StatusOK {
		t.Fatal(status, text, err)
	}
	return transport
}
