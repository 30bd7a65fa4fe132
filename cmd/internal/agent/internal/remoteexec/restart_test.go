package remoteexec

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/state"
)

// keyStore fakes the keys of the session "s". Its map has those of the node "n", without their common prefix.
type keyStore struct {
	mu    sync.Mutex
	keys  map[string]string
	reads int
}

func (s *keyStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()

	name := strings.TrimPrefix(r.URL.Path, "/v1/kv/_rexec/s/n/")
	if r.Method == http.MethodPut {
		body, _ := io.ReadAll(r.Body)
		s.keys[name] = string(body)
		fmt.Fprint(w, "true")
		return
	}

	s.reads++
	value, exists := s.keys[name]
	if strings.HasSuffix(name, "/job") {
		value, exists = `{"Command": "reboot"}`, true
	}

	w.Header().Set("X-Consul-Index", "7")
	if !exists {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	json.NewEncoder(w).Encode([]api.Pair{{Session: "s", Value: []byte(value)}})
}

// play does the words of a story: "start" starts the agent, and "event" fires the request. The agent's policy refuses
// the command, so a job that it takes ends with 126 and starts no process.
func (s *keyStore) play(t *testing.T, story string) {
	self, err := client.New(client.Config{Via: s})
	if err != nil {
		t.Fatal(err)
	}
	defer self.Close()

	rows := state.New()
	cfg := Config{
		Node:     "n",
		Snapshot: rows.Snapshot,
		ForNode:  func(*catalog.Event) bool { return true },
		Policy:   func() Policy { return Policy{Allow: []string{"uptime"}} },
		Client:   func() (*client.Client, error) { return self, nil },
		Logger:   slog.New(slog.DiscardHandler),
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	for i, word := range strings.Fields(story) {
		switch word {
		case "start":
			go Run(ctx, cfg)
		case "event":
			event := &command.FireEvent{Name: catalog.ExecEvent, Payload: []byte(`{"Prefix": "_rexec", "Session": "s"}`)}
			rows.Apply(uint64(i+1), event)
		case "still-running":
			delete(s.keys, "exit")
		}
		synctest.Wait()
	}
}

func TestARestartedAgentReportsALostCommand(t *testing.T) {
	type keys = map[string]string
	running := keys{"ack": "an earlier worker", "out/00000": "rebooting"}

	for _, c := range []struct {
		name     string
		before   keys
		story    string
		wantExit string
	}{
		{"the saved catalog has the event", running, "event start", "255"},
		{"the event arrives again after the start", running, "start event", "255"},
		{"an older release took the job", keys{"ack": ""}, "event start", "255"},
		{"the command ended before the restart", keys{"ack": "an earlier worker", "exit": "0"}, "event start", "0"},
		{"a request from before the start does not run", keys{}, "event start", ""},
		{"a new request is taken", keys{}, "start event", "126"},
		{"a repeated event does not end a running command", keys{}, "start event still-running event", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &keyStore{keys: maps.Clone(c.before)}
			store.play(t, c.story)

			saysLost := store.keys[lostNoteKey] == lostNote
			if store.keys["exit"] != c.wantExit || saysLost != (c.wantExit == "255") {
				t.Errorf("%s: the keys are %q, want the exit code %q", c.name, store.keys, c.wantExit)
			}
		})
	}
}

func TestAStartReviewsOnlyTheNewestRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &keyStore{keys: map[string]string{}}
		store.play(t, strings.Repeat("event ", catalog.MaxEvents)+"start")

		if store.reads != maxReviewed {
			t.Errorf("the start costs %d reads, want %d", store.reads, maxReviewed)
		}
	})
}
