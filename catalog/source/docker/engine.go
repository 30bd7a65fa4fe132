package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Engine is a client for a container engine's unix socket. It sends only GET requests.
type Engine struct {
	socket  string // for error messages
	sockets []string
	chosen  atomic.Pointer[string] // one of sockets; nil until the first connection
	prefix  atomic.Pointer[string] // of paths, such as "/v1.44"; nil until the engine has been asked
	http    *http.Client
}

// The names of the engines.
const (
	docker = "docker"
	podman = "podman"
)

// requestTimeout bounds every request except the event stream.
const requestTimeout = 30 * time.Second

// maxResponseBytes bounds a response. It is enough for thousands of containers.
const maxResponseBytes = 64 << 20

// NewEngine returns a client for the first socket that accepts a connection. It then stays with that socket, so that
// another engine's containers never replace those of an engine that restarts. The caller must call Close.
func NewEngine(sockets ...string) *Engine {
	e := &Engine{socket: strings.Join(sockets, " or "), sockets: sockets}
	e.http = &http.Client{
		Transport: &http.Transport{
			DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return e.dial(ctx) },
			MaxIdleConnsPerHost: maxInspections,
			DisableCompression:  true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return e
}

// dial connects to the chosen socket, or chooses the first that accepts. If all fail, it prefers the error of the first
// socket that exists.
func (e *Engine) dial(ctx context.Context) (net.Conn, error) {
	var d net.Dialer
	if socket := e.chosen.Load(); socket != nil {
		return d.DialContext(ctx, "unix", *socket)
	}
	var first error
	for _, socket := range e.sockets {
		conn, err := d.DialContext(ctx, "unix", socket)
		if err == nil {
			if !e.chosen.CompareAndSwap(nil, &socket) && *e.chosen.Load() != socket { // a concurrent request chose another socket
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

// Close closes idle connections.
func (e *Engine) Close() { e.http.CloseIdleConnections() }

const listPath = "/containers/json"

// List returns the IDs of the running containers, and the engine's name: "docker" or "podman".
func (e *Engine) List(ctx context.Context) (ids []string, name string, err error) {
	var list []struct{ ID string }
	name, err = e.getJSON(ctx, listPath, &list)
	for _, c := range list {
		ids = append(ids, c.ID)
	}
	return ids, name, err
}

// notFoundError reports that a container does not exist.
type notFoundError struct{ error }

// validID matches container IDs and names. Other strings could reach other paths of the engine's API.
var validID = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]*$`)

// Inspect returns the container with the given ID.
func (e *Engine) Inspect(ctx context.Context, id string) (*Container, error) {
	if !validID.MatchString(id) {
		return nil, notFoundError{fmt.Errorf("%.64q is not the ID of a container", id)}
	}
	var found struct {
		Container
		Image string // ID
		Path  string // of the program
		Args  []string
	}
	engine, err := e.getJSON(ctx, "/containers/"+id+"/json", &found)
	if err != nil {
		return nil, err
	}
	c := &found.Container
	if c.ID != id {
		return nil, fmt.Errorf("%s: the engine returned container %.64q when asked for %.64q", e.socket, c.ID, id)
	}
	if engine == podman && onlyPauses(found.Path, found.Args) {
		c.Infra = true
	}
	if engine == podman && len(c.Config.ExposedPorts) == 0 && (c.onHostNetwork() || c.networkOwner() != id) {
		ports, err := e.imagePorts(ctx, strings.TrimPrefix(found.Image, "sha256:"))
		if err != nil {
			return nil, err
		}
		c.guessExposed(ports)
	}
	return c, nil
}

// onlyPauses reports whether a command is that of Podman's infra containers. Nothing else gives them away in Docker's API:
// Quadlet names them as it likes, and since Podman 5.5 they have no image.
func onlyPauses(program string, args []string) bool {
	return path.Base(program) == "catatonit" && slices.Equal(args, []string{"-P"})
}

// imagePorts returns the ports that an image exposes. A container may have no image, and then there are none.
func (e *Engine) imagePorts(ctx context.Context, id string) (map[string]struct{}, error) {
	if !validID.MatchString(id) {
		return nil, nil
	}
	var image struct{ Config Config }
	_, err := e.getJSON(ctx, "/images/"+id+"/json", &image)
	if _, gone := errors.AsType[notFoundError](err); gone {
		return nil, nil
	}
	return image.Config.ExposedPorts, err
}

func (e *Engine) getJSON(ctx context.Context, path string, into any) (engine string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := e.get(ctx, path)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	if err := json.NewDecoder(io.LimitReader(r.Body, maxResponseBytes)).Decode(into); err != nil {
		return "", fmt.Errorf("%s: GET %s: %w", e.socket, path, err)
	}
	engine = docker
	if strings.Contains(strings.ToLower(r.Header.Get("Server")), "libpod") {
		engine = podman
	}
	return engine, nil
}

// get sends a request in a version of the API that both sides know. After a failure it asks for the versions again,
// because the engine may have been upgraded.
func (e *Engine) get(ctx context.Context, path string) (*http.Response, error) {
	prefix := e.prefix.Load()
	if prefix == nil {
		agreed, err := e.negotiate(ctx)
		if err != nil {
			return nil, err
		}
		prefix = &agreed
		e.prefix.Store(prefix)
	}
	r, err := e.send(ctx, *prefix+path)
	if _, gone := errors.AsType[notFoundError](err); err != nil && (!gone || path == listPath) {
		e.prefix.Store(nil)
	}
	return r, err
}

// knownAPI is the newest version of the API whose fields this package knows: 1.52, that of Docker 29.0.
const knownAPI = 52

// negotiate returns the prefix for the engine's version that is closest to knownAPI. It is empty for a proxy, which does
// not tell its versions.
func (e *Engine) negotiate(ctx context.Context) (prefix string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := e.send(ctx, "/version")
	if _, silent := errors.AsType[*url.Error](err); silent {
		return "", err
	} else if err != nil {
		return "", nil
	}
	defer r.Body.Close()
	var about struct{ APIVersion, MinAPIVersion string }
	_ = json.NewDecoder(io.LimitReader(r.Body, maxResponseBytes)).Decode(&about) // another answer tells no versions
	minor := func(version string) int {
		n, _ := strconv.Atoi(strings.TrimPrefix(version, "1.")) // 0 for any other form
		return n
	}
	if minor(about.APIVersion) == 0 {
		return "", nil
	}
	return fmt.Sprintf("/v1.%d", max(min(knownAPI, minor(about.APIVersion)), minor(about.MinAPIVersion))), nil
}

func (e *Engine) send(ctx context.Context, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://engine"+path, nil)
	if err != nil {
		return nil, err
	}
	r, err := e.http.Do(request)
	if err != nil {
		return nil, err // the error names the socket
	}
	if r.StatusCode == http.StatusOK {
		return r, nil
	}
	defer r.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(r.Body, 300)) // the status is enough if the read fails
	err = fmt.Errorf("%s: GET %s: %s: %s", e.socket, path, r.Status, strings.TrimSpace(string(text)))
	if r.StatusCode == http.StatusNotFound {
		err = notFoundError{err}
	}
	return nil, err
}

// Event is the part of a Docker container event that the watcher uses.
type Event struct {
	Type     string
	Action   string
	Actor    Actor
	TimeNano int64 `json:"timeNano"`
}

// Actor is the container that an event is about.
type Actor struct {
	ID         string
	Attributes map[string]string
}

// redact removes what may hold secrets: labels, and the command in actions such as "exec_start: sh -c ...".
func (e *Event) redact() {
	e.Action = e.action()
	kept := map[string]string{}
	if signal, is := e.Actor.Attributes["signal"]; is {
		kept["signal"] = signal
	}
	e.Actor.Attributes = kept
}

// action returns the action without its arguments.
func (e *Event) action() string {
	action, _, _ := strings.Cut(e.Action, ":")
	return action
}

func (e *Event) at() time.Time { return time.Unix(0, e.TimeNano) }

// Events calls handle for every container event from since on, including past ones, until ctx or the connection ends.
// A container that joins or leaves a network counts as such an event.
func (e *Engine) Events(ctx context.Context, since time.Time, handle func(Event)) error {
	query := url.Values{
		"since":   {fmt.Sprintf("%d.%09d", since.Unix(), since.Nanosecond())},
		"filters": {`{"type":["container","network"]}`},
	}
	r, err := e.get(ctx, "/events?"+query.Encode())
	if err != nil {
		return err
	}
	defer r.Body.Close()
	in := json.NewDecoder(r.Body)
	for {
		var event Event
		if err := in.Decode(&event); err != nil {
			if err == io.EOF {
				return fmt.Errorf("%s: the engine ended the stream of events", e.socket)
			}
			return fmt.Errorf("%s: events: %w", e.socket, err)
		}
		if event.Type == "network" && (event.Action == "connect" || event.Action == "disconnect") {
			// Docker's actor is the network, and Podman's is the container.
			event.Type, event.Actor = "container", Actor{ID: cmp.Or(event.Actor.Attributes["container"], event.Actor.ID)}
		}
		if event.Type == "container" && event.Actor.ID != "" {
			handle(event)
		}
	}
}

// signals maps the names of common stop signals to their Linux numbers.
var signals = map[string]int{"HUP": 1, "INT": 2, "QUIT": 3, "ABRT": 6, "KILL": 9, "USR1": 10, "USR2": 12, "TERM": 15, "WINCH": 28, "PWR": 30}

// signalNumber parses a signal such as "15", "TERM" or "SIGRTMIN+3". It returns 0 for an unknown one.
func signalNumber(s string) int {
	if n, err := strconv.Atoi(s); err == nil {
		return n
	}
	name := strings.TrimPrefix(strings.ToUpper(s), "SIG")
	if plus, is := strings.CutPrefix(name, "RTMIN+"); is {
		if n, err := strconv.Atoi(plus); err == nil {
			return 34 + n
		}
	}
	return signals[name]
}

// stops reports whether a signal is meant to stop the container.
func (c *Container) stops(signal string) bool {
	n := signalNumber(signal)
	stop := signalNumber(c.Config.StopSignal)
	if c.Config.StopSignal == "" {
		stop = signals["TERM"]
	}
	return n != 0 && (n == stop || n == signals["KILL"])
}

// minStopTimeout is how long any stop may take. Events do not tell "docker stop -t 120" from a lone signal.
const minStopTimeout = 5 * time.Minute

// stopTimeout returns how long the container may take to exit after its stop signal.
func (c *Container) stopTimeout() time.Duration {
	if t := c.Config.StopTimeout; t != nil {
		return max(time.Duration(*t)*time.Second, minStopTimeout)
	}
	return minStopTimeout
}
