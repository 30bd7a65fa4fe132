// Package kubetest is a fake API server for tests in virtual time. It serves paged lists and watches.
package kubetest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"muster/catalog/pkg/notify"
	"muster/catalog/source/kubernetes/kubeapi"
)

// pageSize is small, so that every test reads several pages.
const pageSize = 2

// Server is an [http.Handler]. It is safe for concurrent use.
type Server struct {
	changed notify.Notifier

	mu        sync.Mutex
	events    []event // the version of an event is its index plus 1
	forgotten int     // earlier versions get status 410
	intercept func(*http.Request) (status int)
	lostAt    int // the version at which it lost its storage; 0 while it has it
}

type event struct {
	Type   string          `json:"type"`
	Object json.RawMessage `json:"object"`

	path, key string
}

// New returns a server for an empty cluster with an identity.
func New(uid string) *Server {
	s := new(Server)
	s.Set(&kubeapi.Namespace{Metadata: kubeapi.Metadata{Name: "kube-system", UID: uid}})
	return s
}

// Kubeconfig returns a kubeconfig for a server at a host and port, without TLS.
func Kubeconfig(address string) []byte {
	return fmt.Appendf(nil, "{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: 'http://%s'}}]}", address)
}

// Set creates or replaces an object, which is a pointer to one of kubeapi's types.
func (s *Server) Set(object any) { s.add("MODIFIED", object) }

// Delete deletes an object.
func (s *Server) Delete(object any) { s.add("DELETED", object) }

func (s *Server) add(kind string, object any) {
	var resource kubeapi.Resource
	var m *kubeapi.Metadata
	switch o := object.(type) {
	case *kubeapi.Service:
		resource, m = kubeapi.Services, &o.Metadata
	case *kubeapi.EndpointSlice:
		resource, m = kubeapi.EndpointSlices, &o.Metadata
	case *kubeapi.Node:
		resource, m = kubeapi.Nodes, &o.Metadata
	case *kubeapi.Namespace:
		resource, m = kubeapi.SystemNamespace, &o.Metadata
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m.ResourceVersion = strconv.Itoa(len(s.events) + 1)
	text, _ := json.Marshal(object) // these types always encode
	s.events = append(s.events, event{kind, text, resource.Path, m.Namespace + "/" + m.Name})
	s.changed.Notify()
}

// Forget makes all earlier versions expire, as a compaction of etcd does. Open watches continue.
func (s *Server) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgotten = len(s.events)
}

// Intercept shows each later request to a function, which returns a status to refuse it with, or 0. It also ends the
// open watches, and the loss of the storage.
func (s *Server) Intercept(f func(*http.Request) (status int)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.intercept, s.lostAt = f, 0
	s.events = append(s.events, event{Type: endWatches})
	s.changed.Notify()
}

// LoseStorage cuts the server off from its etcd. Watches stay open and get no changes, and lists wait.
func (s *Server) LoseStorage() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lostAt = cmp.Or(s.lostAt, len(s.events))
}

// awaitStorage returns when the server has its storage, or the request has ended.
func (s *Server) awaitStorage(r *http.Request) {
	for r.Context().Err() == nil {
		s.mu.Lock()
		lost, changed := s.lostAt > 0, s.changed.Changed()
		s.mu.Unlock()
		if !lost {
			return
		}
		select {
		case <-changed:
		case <-r.Context().Done():
		}
	}
}

const endWatches = "end"

func (s *Server) state() (events []event, forgotten int, intercept func(*http.Request) int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.events[:cmp.Or(s.lostAt, len(s.events))], s.forgotten, s.intercept
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("watch") == "" {
		s.awaitStorage(r)
	}
	events, forgotten, intercept := s.state()
	if intercept != nil {
		if status := intercept(r); status != 0 {
			w.Header().Set("Retry-After", "2")
			http.Error(w, `{"message": "refused by the test"}`, status)
			return
		}
	}
	if r.FormValue("watch") == "" {
		list(w, r, events, forgotten)
		return
	}
	from, _ := strconv.Atoi(r.FormValue("resourceVersion"))
	if from < forgotten {
		fmt.Fprintln(w, `{"type": "ERROR", "object": {"code": 410, "message": "too old resource version"}}`)
		return
	}
	s.watch(w, r, from, len(events))
}

func list(w http.ResponseWriter, r *http.Request, events []event, forgotten int) {
	version, skip := len(events), 0
	_, _ = fmt.Sscan(r.FormValue("continue"), &version, &skip) // the first page has no token
	if version < forgotten {
		http.Error(w, `{"message": "the continue token is too old"}`, http.StatusGone)
		return
	}
	objects := map[string]json.RawMessage{}
	for _, e := range events[:version] {
		if e.path == r.URL.Path && e.Type == "DELETED" {
			delete(objects, e.key)
		} else if e.path == r.URL.Path {
			objects[e.key] = e.Object
		}
	}
	keys, next := slices.Sorted(maps.Keys(objects))[skip:], ""
	if len(keys) > pageSize {
		keys, next = keys[:pageSize], fmt.Sprint(version, skip+pageSize)
	}
	var items []json.RawMessage
	for _, key := range keys {
		items = append(items, objects[key])
	}
	text, _ := json.Marshal(items) // they are valid JSON
	fmt.Fprintf(w, `{"metadata": {"resourceVersion": "%d", "continue": %q}, "items": %s}`, version, next, text)
}

// watch sends the events after a version. began is the version at the time of the request.
func (s *Server) watch(w http.ResponseWriter, r *http.Request, version, began int) {
	seconds, _ := strconv.Atoi(r.FormValue("timeoutSeconds"))
	timeout := time.After(time.Duration(seconds) * time.Second)
	for out := json.NewEncoder(w); ; {
		changed := s.changed.Changed()
		events, _, _ := s.state()
		for ; version < len(events); version++ {
			if e := events[version]; e.Type == endWatches && version >= began || e.path == r.URL.Path && out.Encode(e) != nil {
				return
			}
		}
		if http.NewResponseController(w).Flush() != nil {
			return
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		case <-timeout:
			if r.FormValue("allowWatchBookmarks") == "true" {
				fmt.Fprintf(w, `{"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "%d"}}}`, version)
			}
			return
		}
	}
}
