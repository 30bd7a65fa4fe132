package cluster

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"muster/catalog/api"
	"muster/cmd/muster/console/consoletest"
)

// keyedAgent is a fake agent of dc1 whose two datacenters share one list of keys. The first key is in use.
type keyedAgent struct {
	mu      sync.Mutex
	keys    []string
	dc2     api.Keyring // what dc2 reports besides the keys
	refuses string      // the method that fails
	onUse   func(*keyedAgent)
}

func (a *keyedAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()

	var body struct{ Key string }
	_ = json.NewDecoder(r.Body).Decode(&body) // a listing has no body
	others := slices.DeleteFunc(slices.Clone(a.keys), func(key string) bool { return key == body.Key })

	switch r.Method {
	case a.refuses:
		http.Error(w, "some members have not changed their keys", http.StatusInternalServerError)
	case http.MethodPost:
		a.keys = append(others, body.Key)
	case http.MethodPut:
		a.keys = append([]string{body.Key}, others...)
		if a.onUse != nil {
			a.onUse(a)
		}
	case http.MethodDelete:
		a.keys = others
	default:
		rings := []api.Keyring{{WAN: true, Datacenter: "dc1"}, {Datacenter: "dc1", Exceptions: &api.KeyringExceptions{}}, a.dc2}
		rings[2].Datacenter = "dc2"
		rings[2].Keys = map[string]int{}
		for _, key := range a.keys {
			rings[2].Keys[key] = 1
		}
		_ = json.NewEncoder(w).Encode(rings) // the command reports a broken reply
	}
}

// describeKeys returns the agent's keys, with "new" for a generated one.
func (a *keyedAgent) describeKeys() string {
	a.mu.Lock()
	defer a.mu.Unlock()

	words := slices.Clone(a.keys)
	for i, key := range words {
		if len(key) == len(newGossipKey()) {
			words[i] = "new"
		}
	}
	return strings.Join(words, " ")
}

func TestKeyringRotate(t *testing.T) {
	reports := func(e api.KeyringExceptions) api.Keyring { return api.Keyring{Exceptions: &e} }
	healthy := reports(api.KeyringExceptions{})
	withThief := reports(api.KeyringExceptions{Revoked: []string{"web1"}})

	for _, tc := range []struct {
		name   string
		agent  *keyedAgent
		keys   string // afterwards
		stderr string
		code   int
	}{
		{name: "the key is replaced", agent: &keyedAgent{keys: []string{"a"}, dc2: healthy}, keys: "new"},
		{name: "the key of an interrupted run goes too", agent: &keyedAgent{keys: []string{"a", "b"}, dc2: healthy}, keys: "new"},
		{
			name:  "failed hosts are named, also those of another datacenter",
			agent: &keyedAgent{keys: []string{"a"}, dc2: reports(api.KeyringExceptions{Failed: []string{"db1", "db2"}})},
			keys:  "new", stderr: "have missed the new key: db1 in dc2, db2 in dc2.",
		},
		{
			name:  "a revoked host that is alive gets no key",
			agent: &keyedAgent{keys: []string{"a"}, dc2: withThief},
			keys:  "a", stderr: "would learn the new key: web1 in dc2. Stop their agents, or block", code: 1,
		},
		{
			name:  "a revoked host that returns meanwhile is noticed",
			agent: &keyedAgent{keys: []string{"a"}, dc2: healthy, onUse: func(a *keyedAgent) { a.dc2 = withThief }},
			keys:  "new", stderr: "not finished, so run the command again: these revoked hosts", code: 1,
		},
		{
			name:  "a silent member is not shut out",
			agent: &keyedAgent{keys: []string{"a"}, dc2: api.Keyring{Messages: map[string]string{"db1": "did not answer"}, NumNodes: 2}},
			keys:  "a", stderr: "db1: did not answer\nError: no key was changed: some members did not answer", code: 1,
		},
		{
			name:  "a server that is cut off does not leave the majority behind",
			agent: &keyedAgent{keys: []string{"a"}, dc2: reports(api.KeyringExceptions{Failed: []string{"s2", "s3"}, NoLeader: true})},
			keys:  "a", stderr: "no key was changed: the server that answered for dc2 has no leader", code: 1,
		},
		{
			name:  "an older server cannot vouch for its hosts",
			agent: &keyedAgent{keys: []string{"a"}},
			keys:  "a", stderr: "too old to say whether a revoked host in dc2", code: 1,
		},
		{
			name:  "the old key stays if the new one is not in use",
			agent: &keyedAgent{keys: []string{"a"}, dc2: healthy, refuses: http.MethodPut},
			keys:  "a new", stderr: "not finished, so run the command again", code: 1,
		},
		{
			name:  "the key of a later rotation is reported, and stays",
			agent: &keyedAgent{keys: []string{"a"}, dc2: healthy, onUse: func(a *keyedAgent) { a.keys = append(a.keys, "later") }},
			keys:  "new later", stderr: "some members have other keys too", code: 1,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			server := httptest.NewServer(tc.agent)
			defer server.Close()

			stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": server.URL}, "keyring", "-rotate")
			if code != tc.code || !strings.Contains(stderr, tc.stderr) || (tc.stderr == "" && stderr != "") {
				t.Errorf("exit code %d and %q, want %d and %q", code, stderr, tc.code, tc.stderr)
			}
			if got := tc.agent.describeKeys(); got != tc.keys {
				t.Errorf("the keys are %q, want %q", got, tc.keys)
			}
			if claimed := strings.Contains(stdout, "old keys no longer work"); claimed != (tc.code == 0) {
				t.Errorf("with the exit code %d, the command prints %q", code, stdout)
			}
		})
	}
}
