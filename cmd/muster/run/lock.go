package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
	"muster/cmd/muster/console"
	"muster/probes/child"
)

func (s *commandSet) lockCommand() *cli.Command {
	return &cli.Command{
		Name:      "lock",
		Usage:     "run a command while holding a lock",
		ArgsUsage: "PREFIX COMMAND [ARGUMENT ...]",
		Description: "Waits for the lock PREFIX/.lock, or with -n for one of several slots, and runs the command.\n" +
			"The command never outlives the lock. If the lock is lost, or this program ends in any way, the command\n" +
			"and everything it started get SIGTERM, and SIGKILL after five seconds. This includes processes that it\n" +
			"leaves in the background. Clients of Consul that lock the same prefix take turns with it.\n" +
			"Flags go before PREFIX. Exit code 1: the lock was not obtained, or was lost.",
		Flags: console.AgentFlags(
			&cli.IntFlag{Name: "n", Value: 1, Usage: "allow this many `HOLDERS` at a time; use the same number everywhere"},
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the session, for people", DefaultText: "derived from the command"},
			console.SwitchFlag("pass-stdin", "let the command read standard input"),
			&cli.DurationFlag{Name: "try", Usage: "give up if the lock is not free within `DURATION`", DefaultText: "never"},
			&cli.DurationFlag{Name: "timeout", Usage: "the same as -try", DefaultText: "never"},
			&cli.IntFlag{Name: "monitor-retry", Value: 3, Usage: "retry reading the lock `TIMES` times, two seconds apart, before it counts as lost"},
			console.SwitchFlag("child-exit-code", "exit with 2 if the command fails; without this, a failing command exits with 0"),
			shellFlag(),
			&cli.StringFlag{Name: "datacenter", Usage: "lock in `DC`; the session is on a server there, so only its TTL ends it if this host fails", DefaultText: "the agent's own"},
		),
		Action: s.lock,
	}
}

const monitorRetryDelay = 2 * time.Second

var (
	errLockLost  = errors.New("the lock was lost")
	errNotLocked = errors.New("the lock could not be acquired in time")
)

func (s *commandSet) lock(c *cli.Context) error {
	delay := max(c.Duration("try"), c.Duration("timeout"))
	prefix := strings.Trim(c.Args().First(), "/")
	switch {
	case prefix == "":
		return console.Usagef(c, "PREFIX is missing")
	case c.NArg() < 2:
		return console.Usagef(c, "COMMAND is missing")
	case c.Int("n") < 1:
		return console.Usagef(c, "-n must be at least 1")
	case c.IsSet("try") && c.IsSet("timeout"):
		return console.Usagef(c, "-try and -timeout are the same")
	case (c.IsSet("try") || c.IsSet("timeout")) && delay <= 0:
		return console.Usagef(c, "-try and -timeout must be more than 0")
	case c.Int("monitor-retry") < 0:
		return console.Usagef(c, "-monitor-retry is negative")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	agent, node, err := lockClient(ctx, agent, c.String("datacenter"))
	if err != nil {
		return err
	}
	command := c.Args().Tail()
	name := c.String("name")
	if name == "" {
		name = fmt.Sprintf("lock of %s for %s", prefix, command[0])
	}
	session, err := holdSession(ctx, agent, client.Session{Name: name, Node: node, LockDelay: sessionTTL})
	if err != nil {
		return err
	}
	l := &lock{agent: agent, prefix: prefix, limit: c.Int("n"), session: session.id}
	err = s.runLocked(c, session, l, delay, s.argv(c, command))
	cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if releaseErr := l.release(cleanupCtx); releaseErr != nil && err == nil {
		err = fmt.Errorf("the lock could not be released, but its session will end: %w", releaseErr)
	}
	if endErr := session.end(); endErr != nil && err == nil {
		err = fmt.Errorf("the session could not be ended, and will expire: %w", endErr)
	}
	return err
}

// runLocked waits for the lock and runs the command while holding it.
func (s *commandSet) runLocked(c *cli.Context, session *heldSession, l *lock, delay time.Duration, argv []string) error {
	ctx := session.ctx
	acquireCtx, cancel := ctx, context.CancelFunc(func() {})
	if delay > 0 {
		acquireCtx, cancel = context.WithTimeoutCause(ctx, delay, errNotLocked)
	}
	defer cancel()
	if err := l.acquire(acquireCtx); err != nil {
		if cause := context.Cause(acquireCtx); cause != nil {
			return cause
		}
		return err
	}
	ctx, lose := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		if l.monitor(ctx, c.Int("monitor-retry")) {
			lose(errLockLost)
		}
	}()
	run := child.Command{Args: argv, Env: []string{"CONSUL_LOCK_HELD=true"}, Stdout: s.Stdout, Stderr: s.Stderr, Grace: handlerGrace}
	if c.Bool("pass-stdin") {
		run.Stdin = s.Stdin
	}
	end, err := child.RunSupervised(ctx, run, session.validUntil)
	cause := context.Cause(ctx)
	lose(nil)
	<-watched
	switch {
	case errors.Is(cause, errLockLost), errors.Is(cause, errSessionLost), errors.Is(err, child.ErrExpired):
		return errLockLost
	case err == nil && end.Code() != 0 && c.Bool("child-exit-code"):
		return &console.ChildError{Code: end.Code()}
	}
	return err
}

// monitor returns true when the lock is lost, or false when ctx ends.
func (l *lock) monitor(ctx context.Context, retries int) (lost bool) {
	failed := 0
	for index := uint64(0); ctx.Err() == nil; {
		pairs, at, err := l.read(ctx, index)
		switch {
		case ctx.Err() != nil:
			return false
		case err != nil && failed == retries:
			return true
		case err != nil:
			failed, index = failed+1, 0
			_ = wait.Sleep(ctx, monitorRetryDelay) // the loop ends with ctx
		case !l.held(pairs):
			return true
		case at == index:
			_ = wait.Sleep(ctx, 200*time.Millisecond) // up to release 0.2.0, a stopping agent answers immediately
			fallthrough
		default:
			failed, index = 0, at
		}
	}
	return false
}

// lockClient returns the client for locks in a datacenter, and the node for their session. An empty node means the
// agent's own. A session needs a node in its datacenter, so a remote lock uses one of the servers there.
func lockClient(ctx context.Context, agent *client.Client, dc string) (remote *client.Client, node string, err error) {
	if dc == "" {
		return agent, "", nil
	}
	self, err := agent.Self(ctx)
	if err != nil {
		return nil, "", err
	}
	if strings.EqualFold(self.Config.Datacenter, dc) {
		return agent, "", nil
	}
	remote = agent.In(dc)
	servers, err := remote.Health(ctx, "consul", true, client.Query{})
	if err != nil {
		return nil, "", fmt.Errorf("datacenter %s: %w", dc, err)
	}
	if len(servers) == 0 {
		return nil, "", fmt.Errorf("datacenter %s has no healthy server", dc)
	}
	return remote, servers[0].Node.Node, nil
}

// Consul's clients mark the keys of their locks with these flags.
const (
	lockFlags      = 0x2ddccbc058a50c18
	semaphoreFlags = 0xe0f69a2baa414de0
	lockName       = ".lock"
)

// lock is a lock or a semaphore under a prefix, stored as Consul's clients store it.
//
// With a limit of 1, the holder acquires the key PREFIX/.lock. Otherwise that key lists the sessions that hold a slot,
// and each contender acquires PREFIX/SESSION to show that it is alive.
type lock struct {
	agent   *client.Client
	prefix  string
	limit   int
	session string
}

// lockDelayRetry is the wait between attempts while the lock is free but its lock delay has not passed.
const lockDelayRetry = time.Second

func (l *lock) key() string       { return path.Join(l.prefix, lockName) }
func (l *lock) contender() string { return path.Join(l.prefix, l.session) }

// read blocks until the lock's keys change after index, and returns them.
func (l *lock) read(ctx context.Context, index uint64) (pairs map[string]api.Pair, at uint64, err error) {
	read := client.Read{Path: "/v1/kv/", Key: l.key()}
	if l.limit > 1 {
		read.Key, read.Query = l.prefix+"/", url.Values{"recurse": {""}}
	}
	body, at, err := l.agent.Blocking(ctx, read, index)
	if err != nil || body == nil {
		return nil, at, err
	}
	var list []api.Pair
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, 0, fmt.Errorf("read lock: %w", err)
	}
	pairs = make(map[string]api.Pair, len(list))
	for _, p := range list {
		pairs[p.Key] = p
	}
	return pairs, at, nil
}

// acquire waits for a free slot and takes it.
func (l *lock) acquire(ctx context.Context) error {
	if l.limit > 1 {
		ok, err := l.agent.AcquireKey(ctx, l.contender(), nil, semaphoreFlags, l.session)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("key %q cannot be acquired", l.contender())
		}
	}
	for index := uint64(0); ; {
		pairs, at, err := l.read(ctx, index)
		if err != nil {
			return err
		}
		taken, free, err := l.tryAcquire(ctx, pairs)
		if err != nil || taken {
			return err
		}
		if index = at; free { // the end of a lock delay does not wake a blocking query
			index = 0
			if err := wait.Sleep(ctx, wait.Jitter(lockDelayRetry)); err != nil {
				return err
			}
		}
	}
}

// tryAcquire makes one attempt to take a slot. If it fails with free set, the lock delay is in the way.
func (l *lock) tryAcquire(ctx context.Context, pairs map[string]api.Pair) (taken, free bool, err error) {
	at, exists := pairs[l.key()]
	if l.limit == 1 {
		switch {
		case exists && at.Flags != lockFlags:
			return false, false, fmt.Errorf("key %q is not a lock for one holder", l.key())
		case at.Session == l.session:
			return true, true, nil
		case at.Session != "":
			return false, false, nil
		}
		taken, err = l.agent.AcquireKey(ctx, l.key(), nil, lockFlags, l.session)
		return taken, true, err
	}
	sem, err := l.liveHolders(pairs)
	if err != nil {
		return false, false, err
	}
	if len(sem.Holders) >= l.limit && !sem.Holders[l.session] {
		return false, false, nil
	}
	sem.Holders[l.session] = true
	taken, err = l.write(ctx, sem, at.ModifyIndex)
	return taken, false, err // a failed write lost a race, so the index has moved
}

// semaphore is the JSON value of a semaphore's key.
type semaphore struct {
	Limit   int
	Holders map[string]bool
}

// liveHolders decodes the semaphore and drops the holders whose session has ended.
func (l *lock) liveHolders(pairs map[string]api.Pair) (semaphore, error) {
	out := semaphore{Limit: l.limit, Holders: map[string]bool{}}
	at, exists := pairs[l.key()]
	if !exists {
		return out, nil
	}
	var was semaphore
	if at.Flags != semaphoreFlags || json.Unmarshal(at.Value, &was) != nil {
		return out, fmt.Errorf("key %q is not a lock for several holders", l.key())
	}
	if was.Limit != l.limit {
		return out, fmt.Errorf("key %q is a lock for %d, not for %d", l.key(), was.Limit, l.limit)
	}
	for session, holds := range was.Holders {
		if holds && pairs[path.Join(l.prefix, session)].Session == session {
			out.Holders[session] = true
		}
	}
	return out, nil
}

func (l *lock) write(ctx context.Context, p semaphore, index uint64) (bool, error) {
	text, err := json.Marshal(p)
	if err != nil {
		return false, fmt.Errorf("encode lock: %w", err)
	}
	return l.agent.SetKey(ctx, l.key(), text, semaphoreFlags, client.Write{CAS: true, Index: index})
}

// held reports whether this session still holds the lock.
func (l *lock) held(pairs map[string]api.Pair) bool {
	if l.limit == 1 {
		return pairs[l.key()].Session == l.session
	}
	p, err := l.liveHolders(pairs)
	return err == nil && p.Holders[l.session]
}

// release gives up the slot and deletes the keys that are no longer used.
func (l *lock) release(ctx context.Context) error {
	if l.limit == 1 {
		if _, err := l.agent.ReleaseKey(ctx, l.key(), nil, lockFlags, l.session); err != nil {
			return err
		}
		return l.deleteIfUnused(ctx)
	}
	for taken := true; taken; {
		pairs, _, err := l.read(ctx, 0)
		if err != nil {
			return err
		}
		p, err := l.liveHolders(pairs)
		if err != nil {
			return err
		}
		if taken = p.Holders[l.session]; taken {
			delete(p.Holders, l.session)
			if _, err := l.write(ctx, p, pairs[l.key()].ModifyIndex); err != nil {
				return err
			}
		}
	}
	if _, err := l.agent.DeleteKey(ctx, l.contender(), client.Write{}); err != nil {
		return err
	}
	return l.deleteIfUnused(ctx)
}

// deleteIfUnused deletes the lock's key if it has no holder and no contender. Check-and-set protects a new holder.
func (l *lock) deleteIfUnused(ctx context.Context) error {
	pairs, _, err := l.read(ctx, 0)
	if err != nil {
		return err
	}
	at, exists := pairs[l.key()]
	if !exists || at.Session != "" || l.limit > 1 && len(pairs) > 1 {
		return nil
	}
	_, err = l.agent.DeleteKey(ctx, l.key(), client.Write{CAS: true, Index: at.ModifyIndex})
	return err
}
