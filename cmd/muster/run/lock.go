package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
	"muster/probes/child"
)

func (s *shell) lockCommand() *cli.Command {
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
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the session, for people", DefaultText: "made of the command"},
			console.SwitchFlag("pass-stdin", "let the command read standard input"),
			&cli.DurationFlag{Name: "try", Usage: "give up if the lock is not free within `DURATION`", DefaultText: "never"},
			&cli.DurationFlag{Name: "timeout", Usage: "the same as -try", DefaultText: "never"},
			&cli.IntFlag{Name: "monitor-retry", Value: 3, Usage: "retry reading the lock `TIMES` times, two seconds apart, before it counts as lost"},
			console.SwitchFlag("child-exit-code", "exit with 2 if the command fails; without this, a failing command exits with 0"),
			shellFlag(),
			&cli.StringFlag{Name: "datacenter", Usage: "lock in `DC`; the session is on a server there, and ends only when its time is over", DefaultText: "the agent's own"},
		),
		Action: s.lock,
	}
}

const monitorPause = 2 * time.Second

var (
	errLockLost  = errors.New("the lock was lost")
	errNotLocked = errors.New("the lock could not be acquired in time")
)

func (s *shell) lock(c *cli.Context) error {
	wait := max(c.Duration("try"), c.Duration("timeout"))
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
	case (c.IsSet("try") || c.IsSet("timeout")) && wait <= 0:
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
	agent, node, err := locksIn(ctx, agent, c.String("datacenter"))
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
	err = s.locked(c, session, l, wait, s.argv(c, command))
	bye, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewell)
	defer cancel()
	if released := l.release(bye); released != nil && err == nil {
		err = fmt.Errorf("the lock could not be released, but its session will end: %w", released)
	}
	if ended := session.end(); ended != nil && err == nil {
		err = fmt.Errorf("the session could not be ended, and will expire: %w", ended)
	}
	return err
}

// locked waits for the lock and runs the command under it.
func (s *shell) locked(c *cli.Context, session *heldSession, l *lock, wait time.Duration, argv []string) error {
	ctx := session.ctx
	patience, cancel := ctx, context.CancelFunc(func() {})
	if wait > 0 {
		patience, cancel = context.WithTimeoutCause(ctx, wait, errNotLocked)
	}
	defer cancel()
	if err := l.acquire(patience); err != nil {
		if cause := context.Cause(patience); cause != nil {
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
	end, err := child.RunSupervised(ctx, run, session.certainUntil)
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

// monitor returns true when the lock is lost, false when ctx ends.
func (l *lock) monitor(ctx context.Context, retries int) (lost bool) {
	failed := 0
	for index := uint64(0); ctx.Err() == nil; {
		pairs, at, err := l.look(ctx, index)
		switch {
		case ctx.Err() != nil:
			return false
		case err != nil && failed == retries:
			return true
		case err != nil:
			failed, index = failed+1, 0
			_ = console.Pause(ctx, monitorPause) // the loop ends with ctx
		case !l.held(pairs):
			return true
		case at == index:
			_ = console.Pause(ctx, 200*time.Millisecond) // an agent that stops answers at once
			fallthrough
		default:
			failed, index = 0, at
		}
	}
	return false
}
