package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
)

// job describes what to run. Its JSON form is Consul's.
type execJob struct {
	Command string        `json:",omitempty"` // a shell command line
	Args    []string      `json:",omitempty"` // or a program with its arguments
	Script  []byte        `json:",omitempty"` // or a script
	Wait    time.Duration // Consul's; unused
	Timeout time.Duration `json:",omitempty"` // 0: defaultTimeout
	User    string        `json:",omitempty"` // claimed by the caller, not verified
}

const (
	execTimeout    = 10 * time.Minute
	maxExecTimeout = 24 * time.Hour
	maxExecs       = 16 // concurrent jobs per agent
	execRetry      = time.Second
	execPatience   = 30 * time.Second // how long to retry while the servers do not answer
)

// Run executes the requests for this node until ctx ends, and then waits for running jobs. It skips events from before
// its start, events whose session has ended, and events that this node acknowledged before a restart.
func (a *Agent) followExec(ctx context.Context) {
	known := map[string]bool{}
	slots := make(chan struct{}, maxExecs)
	for first := true; ctx.Err() == nil; first = false {
		snap, node := a.state.Snapshot(), a.config().NodeName
		on := snap.InstancesOn(node)
		events, mark := snap.Events(func(e *catalog.Event) bool { return e.Name == catalog.ExecEvent })
		present := make(map[string]bool, len(events))
		for _, e := range events {
			present[e.ID] = true
			if known[e.ID] || first || !e.Concerns(node, on) {
				continue
			}
			if a.config().DisableRemoteExec {
				a.logs.Debug("remote execution is off, request ignored", "event", e.ID)
				continue
			}
			select {
			case slots <- struct{}{}:
			case <-ctx.Done():
				return
			}
			go func() {
				defer func() { <-slots }()
				a.exec(ctx, node, e.Payload)
			}()
		}
		known = present
		select {
		case <-mark.Changed:
		case <-ctx.Done():
		}
	}
	for range maxExecs { // wait for the running jobs
		slots <- struct{}{}
	}
}

// handle executes one request.
func (a *Agent) exec(ctx context.Context, node string, payload []byte) {
	log := a.logs.With("component", "exec")
	var trigger struct{ Prefix, Session string }
	if err := json.Unmarshal(payload, &trigger); err != nil || trigger.Prefix == "" || trigger.Session == "" || strings.Contains(trigger.Session, "/") {
		log.Warn("remote execution: the event cannot be understood", "error", err)
		return
	}
	token := ""
	if a.access != nil {
		token = a.access.secret("")
	}
	self, err := a.self(token)
	if err != nil {
		log.Warn("remote execution: not performed", "error", err)
		return
	}
	e := &execution{client: self, session: trigger.Session, base: path.Join(trigger.Prefix, trigger.Session), node: node}
	job, err := e.fetch(ctx)
	switch {
	case errors.Is(err, errExecGone), errors.Is(err, errExecSeen):
		log.Debug("remote execution: not performed", "session", trigger.Session, "error", err)
		return
	case err != nil:
		log.Warn("remote execution: not performed", "session", trigger.Session, "error", err)
		return
	}
	log = log.With("session", trigger.Session, "from", e.caller(ctx), "user", job.User, "command", job.text())
	argv, cleanup, err := job.argv(a.config().RemoteExecAllow)
	if err != nil {
		log.Warn("remote execution refused", "error", err)
		e.refuse(ctx, err)
		return
	}
	defer cleanup()
	log.Info("remote execution begins")
	code, err := e.run(ctx, argv, job.timeout())
	log.Info("remote execution ended", "exit_code", code, "error", err)
}

// text describes the job for the log.
func (j *execJob) text() string {
	switch {
	case len(j.Args) > 0:
		return fmt.Sprintf("%.1000q", j.Args)
	case len(j.Script) > 0:
		return fmt.Sprintf("script %.1000q", j.Script)
	}
	return fmt.Sprintf("shell %.1000q", j.Command)
}

func (j *execJob) timeout() time.Duration {
	if j.Timeout <= 0 {
		return execTimeout
	}
	return min(j.Timeout, maxExecTimeout)
}

// allowed reports whether args matches a command of the allow list word for word. A final "*" matches any further
// arguments.
func allowed(list []string, args []string) bool {
	return slices.ContainsFunc(list, func(line string) bool {
		words := strings.Fields(line)
		if n := len(words) - 1; n > 0 && words[n] == "*" && len(args) >= n {
			return slices.Equal(words[:n], args[:n])
		}
		return slices.Equal(words, args)
	})
}

var (
	errExecGone = errors.New("the request is no more")
	errExecSeen = errors.New("this node has acknowledged it before")
)

// execution is one request on this node.
type execution struct {
	client        *client.Client
	session, base string
	node          string
}

func (e *execution) key(name string) string { return path.Join(e.base, e.node, name) }

// put writes a key that is deleted with the session.
func (e *execution) put(ctx context.Context, name string, value []byte) error {
	ok, err := e.client.AcquireKey(ctx, e.key(name), value, 0, e.session)
	if err == nil && !ok {
		err = errExecGone
	}
	return err
}

// fetch reads and acknowledges the job.
func (e *execution) fetch(ctx context.Context) (*execJob, error) {
	for end := time.Now().Add(execPatience); ; {
		job, err := e.tryFetch(ctx)
		final := err == nil || errors.Is(err, errExecGone) || errors.Is(err, errExecSeen) || isForbidden(err)
		if final || ctx.Err() != nil || time.Now().After(end) {
			return job, err
		}
		rest(ctx, execRetry)
	}
}

func isForbidden(err error) bool {
	refusal, is := errors.AsType[*client.Error](err)
	return is && refusal.Status == http.StatusForbidden
}

func (e *execution) tryFetch(ctx context.Context) (*execJob, error) {
	text, _, err := e.job(ctx, 0)
	if err != nil {
		return nil, err
	}
	var job execJob
	if err := json.Unmarshal(text, &job); err != nil {
		return nil, fmt.Errorf("%w: %w", errExecGone, err)
	}
	// If the key exists, this agent wrote it before a restart.
	_, err = e.client.Key(ctx, e.key("ack"), client.Query{})
	if err == nil {
		return nil, errExecSeen
	}
	if !client.IsNotFound(err) {
		return nil, err
	}
	return &job, e.put(ctx, "ack", nil)
}

// readJob returns the job's key once it is newer than index. The session holds that key until it ends, so the agent
// needs no permission to read sessions.
func (e *execution) job(ctx context.Context, index uint64) (text []byte, at uint64, err error) {
	body, at, err := e.client.Blocking(ctx, client.Read{Path: "/v1/kv/", Key: path.Join(e.base, "job")}, index)
	var pairs []api.Pair
	if err == nil && body != nil {
		err = json.Unmarshal(body, &pairs)
	}
	if err != nil {
		return nil, 0, err
	}
	if len(pairs) == 0 || pairs[0].Session != e.session {
		return nil, 0, errExecGone
	}
	return pairs[0].Value, at, nil
}

// caller returns the session's node for the log, or "unknown" if the agent's token may not read the session.
func (e *execution) caller(ctx context.Context) string {
	var sessions []api.Session
	body, _, err := e.client.Blocking(ctx, client.Read{Path: "/v1/session/info/", Name: e.session}, 0)
	if err != nil || json.Unmarshal(body, &sessions) != nil || len(sessions) == 0 {
		return "unknown"
	}
	return sessions[0].Node
}

// refuse reports why the job does not run, with the shell's exit code for "cannot execute".
func (e *execution) refuse(ctx context.Context, why error) {
	_ = e.put(ctx, "out/00000", []byte(why.Error()+"\n")) // if this fails, the exit code still tells
	_ = e.put(ctx, "exit", []byte("126"))                 // if this fails too, the caller times out
}
