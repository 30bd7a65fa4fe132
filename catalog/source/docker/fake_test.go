package docker

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/catalog/pkg/notify"
	"muster/contrib/testkit/testhost"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// engine is a fake Docker API on a unix socket.
type engine struct {
	t      *testing.T
	socket string

	mu             sync.Mutex
	server         *http.Server // nil while down
	containers     map[string]*Container
	events         []sentEvent
	changed        notify.Notifier // notified at each event
	requests       map[string]int
	oldest, newest string        // the versions of its API
	agreed         string        // the prefix that requests must have
	failures       int           // number of inspections that will fail
	gate           chan struct{} // inspections of "slow" wait until it is closed
}

// sentEvent is an encoded event with its time.
type sentEvent struct {
	at   time.Time
	text string
}

func newEngine(t *testing.T) *engine {
	e := &engine{t: t, socket: filepath.Join(testhost.SocketDir(t), "s"), containers: map[string]*Container{}, requests: map[string]int{}}
	e.oldest, e.newest, e.agreed = "1.44", "1.52", "/v1.52"
	e.up()
	t.Cleanup(e.down)
	return e
}

func (e *engine) up() {
	ln, err := net.Listen("unix", e.socket)
	if err != nil {
		e.t.Fatal(err)
	}
	server := &http.Server{Handler: e}
	e.mu.Lock()
	e.server = server
	e.mu.Unlock()
	go server.Serve(ln)
}

func (e *engine) down() {
	e.mu.Lock()
	server := e.server
	e.server = nil
	e.mu.Unlock()
	if server != nil {
		server.Close()
	}
}

// neverStops is a stop timeout, in seconds, that no test reaches.
var neverStops = 3600

// run starts or restarts a container, with port 80 published.
func (e *engine) run(id string, change func(*Container)) {
	c := &Container{ID: id, Name: "/" + id, State: State{Running: true, StartedAt: time.Now()}, Config: Config{Image: id}}
	c.Config.StopTimeout = &neverStops
	c.NetworkSettings.Ports = map[string][]Binding{"80/tcp": {{HostPort: "8080"}}}
	if change != nil {
		change(c)
	}
	e.mu.Lock()
	e.containers[id] = c
	e.mu.Unlock()
}

func (e *engine) remove(id string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.containers, id)
}

// emit sends a container event. attributes is JSON.
func (e *engine) emit(action, id, attributes string) { e.emitFor("container", action, id, attributes) }

func (e *engine) emitFor(kind, action, id, attributes string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	e.events = append(e.events, sentEvent{now, fmt.Sprintf(`{"status": %q, "id": %q, "from": "x", "Type": %q, "Action": %q, "Actor": {"ID": %q, "Attributes": {%s}}, "scope": "local", "time": 1, "timeNano": %d}`,
		action, id, kind, action, id, attributes, now.UnixNano())})
	e.changed.Notify()
}

func (e *engine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	e.mu.Lock()
	if r.URL.Path == "/version" {
		defer e.mu.Unlock()
		fmt.Fprintf(w, `{"ApiVersion": %q, "MinAPIVersion": %q}`, e.newest, e.oldest)
		return
	}
	var versioned bool
	if r.URL.Path, versioned = strings.CutPrefix(r.URL.Path, e.agreed); !versioned {
		defer e.mu.Unlock()
		http.Error(w, "the client's version is not "+e.agreed, http.StatusBadRequest)
		return
	}
	e.requests[r.Method+" "+r.URL.Path]++
	list := slices.Collect(maps.Keys(e.containers))
	id, _ := strings.CutSuffix(strings.TrimPrefix(r.URL.Path, "/containers/"), "/json")
	one := e.containers[id]
	fail := one != nil && e.failures > 0
	if fail {
		e.failures--
	}
	gate := e.gate
	e.mu.Unlock()
	w.Header().Set("Server", "Docker/29.0.0 (linux)")
	switch {
	case r.URL.Path == "/events":
		e.stream(w, r)
	case r.URL.Path == "/containers/json":
		out := []map[string]any{}
		for _, id := range list {
			out = append(out, map[string]any{"Id": id, "Names": []string{"/" + id}, "State": "running"})
		}
		json.NewEncoder(w).Encode(out)
	case fail:
		http.Error(w, `{"message":"context deadline exceeded"}`, http.StatusInternalServerError)
	case one != nil:
		if id == "slow" {
			select {
			case <-gate:
			case <-r.Context().Done():
				return
			}
		}
		json.NewEncoder(w).Encode(one)
	default:
		http.Error(w, `{"message":"No such container"}`, http.StatusNotFound)
	}
}

func (e *engine) stream(w http.ResponseWriter, r *http.Request) {
	http.NewResponseController(w).Flush()
	seconds, _ := strconv.ParseFloat(r.URL.Query().Get("since"), 64)
	since, sent := time.UnixMicro(int64(seconds*1e6)), 0
	for {
		e.mu.Lock()
		due, changed := e.events[sent:], e.changed.Changed()
		sent = len(e.events)
		e.mu.Unlock()
		for _, event := range due {
			if event.at.After(since) {
				fmt.Fprintln(w, event.text)
			}
		}
		http.NewResponseController(w).Flush()
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}
