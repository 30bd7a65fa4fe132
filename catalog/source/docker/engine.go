package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

// Engine asks a container engine through its socket, by GET requests alone.
type Engine struct {
	socket  string // for people
	sockets []string
	chosen  atomic.Pointer[string] // of the sockets; nil: none has taken a connection yet
	http    *http.Client
}

// askFor is how long the engine may take to answer anything but the stream of events.
const askFor = 30 * time.Second

// maxAnswer is the most that is read of an answer: thousands of containers.
const maxAnswer = 64 << 20

// NewEngine returns the engine behind the first of some unix sockets that takes connections, and stays with that one: the
// containers of another engine do not replace those of one that restarts. Close it.
func NewEngine(sockets ...string) *Engine {
	e := &Engine{socket: strings.Join(sockets, " or "), sockets: sockets}
	e.http = &http.Client{
		Transport: &http.Transport{
			DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return e.dial(ctx) },
			MaxIdleConnsPerHost: inspections,
			DisableCompression:  true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return e
}

// dial connects to the chosen socket, or chooses the first that takes a connection. The error is that of the first one that is there.
func (e *Engine) dial(ctx context.Context) (net.Conn, error) {
	var d net.Dialer
	if socket := e.chosen.Load(); socket != nil {
		return d.DialContext(ctx, "unix", *socket)
	}
	var first error
	for _, socket := range e.sockets {
		conn, err := d.DialContext(ctx, "unix", socket)
		if err == nil {
			if !e.chosen.CompareAndSwap(nil, &socket) && *e.chosen.Load() != socket { // another request chose at the same time
				conn.Close()
				return e.dial(ctx)
			}
			return conn, nil
		}
		if first == nil || errors.Is(first, fs.ErrNotExist) && !errors.Is(err, fs.ErrNotExist) {
			first = err
		}
	}
	return nil, first
}

// Close lets go of the connections that are not in use.
func (e *Engine) Close() { e.http.CloseIdleConnections() }

// List returns the IDs of the containers that run, and the name of the engine: "docker" or "podman".
func (e *Engine) List(ctx context.Context) (ids []string, name string, err error) {
	var list []struct{ ID string }
	name, err = e.ask(ctx, "/containers/json", &list)
	for _, c := range list {
		ids = append(ids, c.ID)
	}
	return ids, name, err
}

// errNoContainer is the error of a container that is gone.
type errNoContainer struct{ error }

// named are the IDs and names of containers. Anything else could lead to other paths of the engine's API.
var named = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]*$`)

// Inspect returns the container with an ID.
func (e *Engine) Inspect(ctx context.Context, id string) (*Container, error) {
	if !named.MatchString(id) {
		return nil, errNoContainer{fmt.Errorf("%.64q is not the ID of a container", id)}
	}
	c := new(Container)
	if _, err := e.ask(ctx, "/containers/"+id+"/json", c); err != nil {
		return nil, err
	}
	if c.ID != id {
		return nil, fmt.Errorf("%s: the engine told of container %.64q when asked for %.64q", e.socket, c.ID, id)
	}
	return c, nil
}

func (e *Engine) ask(ctx context.Context, path string, into any) (engine string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	r, err := e.get(ctx, path)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	if err := json.NewDecoder(io.LimitReader(r.Body, maxAnswer)).Decode(into); err != nil {
		return "", fmt.Errorf("%s: GET %s: %w", e.socket, path, err)
	}
	engine = "docker"
	if strings.Contains(strings.ToLower(r.Header.Get("Server")), "libpod") {
		engine = "podman"
	}
	return engine, nil
}

func (e *Engine) get(ctx context.Context, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://engine"+path, nil)
	if err != nil {
		return nil, err
	}
	r, err := e.http.Do(request)
	if err != nil {
		return nil, err // it names the socket
	}
	if r.StatusCode == http.StatusOK {
		return r, nil
	}
	defer r.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(r.Body, 300)) // the status says enough
	err = fmt.Errorf("%s: GET %s: %s: %s", e.socket, path, r.Status, strings.TrimSpace(string(text)))
	if r.StatusCode == http.StatusNotFound {
		err = errNoContainer{err}
	}
	return nil, err
}
