package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"muster/catalog/command"
)

// historyKeys keys are in use at a time. A quarter of them is only written by CAS, and half of the requests go to
// the few hot keys.
const historyKeys, chainKeys, hotKeys = 64, 16, 8

// recorder collects a history.
type recorder struct {
	began      time.Time
	values     atomic.Int64 // counts the unique values
	unexpected sync.Map     // responses that no client should get
	clients    []*historyClient
}

// historyClient sends sequential requests to one agent and records their outcomes.
type historyClient struct {
	*recorder
	id       int
	agent    string
	agentURL func() string // the URL of the agent's HTTP API; "" while it is down
	http     *http.Client
	rng      *rand.Rand
	reads    bool // it only reads, so that blocked writes cannot delay it
	ops      []*operation
	knows    map[string]version // the last version it read of each key
}

func newRecorder() *recorder { return &recorder{began: time.Now()} }

// client adds a client that sends its requests through via.
func (r *recorder) client(seed uint64, agent string, endpoint func() string, via http.RoundTripper) *historyClient {
	c := &historyClient{
		recorder: r, id: len(r.clients), agent: agent, agentURL: endpoint, http: &http.Client{Transport: via},
		rng: rand.New(rand.NewPCG(seed, uint64(len(r.clients)))), knows: map[string]version{},
	}
	r.clients = append(r.clients, c)
	return c
}

// operations returns all operations, ordered by call time.
func (r *recorder) operations() (ops []*operation) {
	for _, c := range r.clients {
		ops = append(ops, c.ops...)
	}
	slices.SortFunc(ops, func(a, b *operation) int { return cmp.Compare(a.call, b.call) })
	return ops
}

func keyOf(gen, n int) string { return fmt.Sprintf("history/%d/%d", gen, n) }

// isChain reports whether a key is only written by CAS.
func isChain(key string) bool {
	n, err := strconv.Atoi(key[strings.LastIndexByte(key, '/')+1:])
	return err == nil && n%4 == 0
}

// act sends the client's next request, for a key of the given generation.
func (c *historyClient) act(gen int) {
	n := c.rng.IntN(historyKeys)
	if c.rng.IntN(2) == 0 {
		n = c.rng.IntN(hotKeys)
	}
	key := keyOf(gen, n)
	o := &operation{act: readConsistent, key: key}
	roll := c.rng.IntN(100)
	switch {
	case roll < 22 || c.reads && roll%2 == 0:
	case roll < 45 || c.reads:
		o.act = readDefault
	case isChain(key) || roll < 65:
		// Usually read the current version first; sometimes use an outdated one.
		if _, ok := c.knows[key]; !ok || c.rng.IntN(4) > 0 {
			c.do(&operation{act: []act{readConsistent, readDefault}[c.rng.IntN(2)], key: key})
		}
		base, ok := c.knows[key]
		if !ok {
			return
		}
		o.act, o.base, o.value = casKey, base, c.unique()
		if base.value != "" && c.rng.IntN(6) == 0 {
			o.act, o.value = sameKey, base.value
		}
	case roll < 96:
		o.act, o.value = setKey, c.unique()
	default:
		o.act = removeKey
	}
	c.do(o)
}

func (c *historyClient) unique() string { return strconv.FormatInt(c.values.Add(1), 36) }

// since returns the history's clock, in nanoseconds.
func (r *recorder) since() int64 { return time.Since(r.began).Nanoseconds() }

// do sends a request and records its outcome, unless the agent is down.
func (c *historyClient) do(o *operation) {
	method, query := http.MethodGet, ""
	switch o.act {
	case readConsistent:
		query = "?consistent"
	case setKey:
		method = http.MethodPut
	case casKey, sameKey:
		method, query = http.MethodPut, "?cas="+strconv.FormatUint(o.base.index, 10)
	case removeKey:
		method = http.MethodDelete
	}
	endpoint := c.agentURL()
	if endpoint == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout(o.act))
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, endpoint+"/v1/kv/"+o.key+query, strings.NewReader(o.value))
	if err != nil {
		panic(err) // the arguments are valid
	}
	o.client, o.agent, o.outcome = c.id, c.agent, unknown
	o.call = c.since()
	status, body, err := c.send(req)
	o.ret = c.since()
	if errors.Is(err, syscall.ECONNREFUSED) {
		return
	}
	if err == nil {
		c.learn(o, status, body)
	}
	if o.act.reads() && o.outcome == unknown {
		o.outcome = nothing
	}
	c.ops = append(c.ops, o)
}

// timeout returns how long the client waits. It occasionally abandons a write midway.
func (c *historyClient) timeout(a act) time.Duration {
	if !a.reads() && c.rng.IntN(200) == 0 {
		return time.Duration(c.rng.IntN(5000)) * time.Microsecond
	}
	return 5 * time.Second
}

func (c *historyClient) send(req *http.Request) (int, string, error) {
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body), err
}

// learn records a response.
func (c *historyClient) learn(o *operation, status int, body string) {
	var pairs []struct {
		Value       []byte
		ModifyIndex uint64
	}
	switch {
	case o.act.reads() && status == http.StatusNotFound && body == "":
		o.outcome = done
	case o.act.reads() && status == http.StatusOK && json.Unmarshal([]byte(body), &pairs) == nil && len(pairs) == 1:
		o.outcome, o.saw = done, version{string(pairs[0].Value), pairs[0].ModifyIndex}
	case !o.act.reads() && status == http.StatusOK && (body == "true" || o.act.compares() && body == "false"):
		o.outcome, o.ok = done, body == "true"
	case status == http.StatusInternalServerError && !o.act.reads() && strings.Contains(body, command.ErrNothingWritten.Error()):
		o.outcome = nothing
	case status == http.StatusInternalServerError && !strings.Contains(body, "internal error"):
	default:
		c.unexpected.Store(fmt.Sprintf("%s %s: %d %q", o.agent, o.act, status, body), true)
	}
	if o.act.reads() && o.outcome == done {
		c.knows[o.key] = o.saw
	}
}

// audit reads every key of a generation once more, rotating over the agents, so that the history shows lost writes.
func (r *recorder) audit(t *testing.T, gen int) {
	t.Helper()
	for n := range historyKeys {
		c := r.clients[(gen+n)%len(r.clients)]
		o := &operation{act: readConsistent, key: keyOf(gen, n)}
		if c.do(o); o.outcome != done {
			t.Errorf("%s cannot be read at %s when all is calm", o.key, c.agent)
		}
	}
	for _, c := range r.clients {
		c.http.CloseIdleConnections()
	}
}

// buggyTransport injects a bug between the clients and a correct agent.
type buggyTransport struct {
	inject func(p *buggyTransport, r *http.Request) (*http.Response, error)

	mu   sync.Mutex
	n    int
	kept map[string]*http.Request
	body map[string][]byte
}

// RoundTrip implements http.RoundTripper.
func (p *buggyTransport) RoundTrip(r *http.Request) (*http.Response, error) { return p.inject(p, r) }

// every returns true on every nth call.
func (p *buggyTransport) every(n int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.n++
	return p.n%n == 0
}

func pass(r *http.Request) (*http.Response, error) { return http.DefaultTransport.RoundTrip(r) }

// repeat sends a write once more.
func repeat(r *http.Request) (*http.Response, error) {
	c := r.Clone(context.Background())
	var err error
	if c.Body, err = r.GetBody(); err != nil {
		return nil, err
	}
	return pass(c)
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
	{"none", nil, func(_ *buggyTransport, r *http.Request) (*http.Response, error) { return pass(r) }},
	{"reads are served from a cache", []string{"order"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := pass(r)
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
			return pass(r)
		}
		if err := drop(pass(r)); err != nil {
			return nil, err
		}
		return repeat(r)
	}},
	{"a set is applied again behind the next one", []string{"order", "facts"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := pass(r)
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
			err = drop(repeat(late))
		}
		return resp, err
	}},
	{"writing the same value is a change", []string{"facts"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		resp, err := pass(r)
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
			err = drop(pass(again))
		}
		return resp, err
	}},
	{"a write is acknowledged and forgotten", []string{"order", "chain"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut && p.every(20) {
			return fakeResponse(http.StatusOK, "true"), nil
		}
		return pass(r)
	}},
	{"a write is said to have failed", []string{"facts"}, func(p *buggyTransport, r *http.Request) (*http.Response, error) {
		if r.Method != http.MethodPut || !p.every(10) {
			return pass(r)
		}
		if err := drop(pass(r)); err != nil {
			return nil, err
		}
		return fakeResponse(http.StatusInternalServerError, command.ErrNothingWritten.Error()), nil
	}},
}

// The checkers of TestHistory find bugs that are injected in front of a correct agent.
func TestHistoryFindsInjectedBugs(t *testing.T) {
	if testing.Short() {
		t.Skip("CPU-bound")
	}
	a := startAgent(t, "", nil)
	a.awaitLatestLevel()
	defer http.DefaultTransport.(*http.Transport).CloseIdleConnections()
	url := "http://" + a.Agent.http.Addrs()[0].String()
	for gen, bug := range bugs {
		t.Run(bug.name, func(t *testing.T) {
			endpoint := &buggyTransport{inject: bug.inject, kept: map[string]*http.Request{}, body: map[string][]byte{}}
			r := newRecorder()
			var working sync.WaitGroup
			for range 10 {
				c := r.client(1, "n1", func() string { return url }, endpoint)
				working.Go(func() {
					for range 100 {
						c.act(gen)
					}
				})
			}
			working.Wait()
			r.audit(t, gen)
			found := map[string]bool{}
			ops := r.operations()
			verdict, where := linearize(ops, 0, time.Minute)
			found["order"] = verdict != porcupine.Ok
			facts := contradictions(ops)
			found["facts"] = len(facts) > 0
			_, broken := brokenChains(ops, isChain)
			found["chain"] = len(broken) > 0
			for who, objects := range found {
				if must := slices.Contains(bug.by, who); must && !objects || objects && bug.by == nil {
					t.Errorf("%s objects: %t\n%s\n%q\n%q", who, objects, where, facts, broken)
				}
			}
			t.Logf("%d operations, found by: %v", len(ops), found)
		})
	}
}
