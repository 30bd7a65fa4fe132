package probes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"muster/catalog/pkg/wait"
)

// pidFileInterval is how often a PID file is read. A restarted process is not watched until the next read.
const pidFileInterval = time.Second

// errNoProcess means that the process does not exist or is a zombie.
var errNoProcess = errors.New("no such process")

// watchProcess wakes the check when its process exits.
func (c *check) watchProcess(ctx context.Context) {
	w := &processWatch{
		wake: func() { c.wake(wokenByProcess) },
		pid:  func() (int, error) { return c.def.Pid, nil },
	}
	if c.def.PidFile != "" {
		w.pid = func() (int, error) { return readPidFile(c.def.PidFile) }
	}
	defer w.release()
	for logged := ""; ; {
		err := w.step(ctx)
		text := fmt.Sprint(err)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && text != logged:
			c.log.Warn("process not watched", "error", err)
		case c.def.PidFile == "" && w.dead != 0:
			return // a fixed PID does not come back
		}
		logged = text
		if w.proc == nil && wait.Sleep(ctx, pidFileInterval) != nil {
			return
		}
	}
}

// processWatch follows the process whose ID pid returns.
type processWatch struct {
	wake func()
	pid  func() (int, error)
	proc *process // nil if no process is watched
	dead int      // the last dead PID that woke the check, or 0
}

// step opens the current process and waits until it exits or the PID is due to be read again. It returns an error if it
// cannot watch. A dead process is not an error.
func (w *processWatch) step(ctx context.Context) error {
	pid, err := w.pid()
	if w.proc != nil && (err != nil || pid != w.proc.pid) {
		w.release()
	}
	if err != nil {
		return err
	}
	if w.proc == nil {
		p, err := openProcess(pid)
		if errors.Is(err, errNoProcess) {
			w.wakeOnce(pid)
			return nil
		}
		if err != nil {
			return fmt.Errorf("process %d: %w", pid, err)
		}
		w.proc, w.dead = p, 0
	}
	exited, err := w.proc.wait(ctx, pidFileInterval)
	if err == nil && !exited {
		return nil
	}
	w.release()
	if exited {
		w.wakeOnce(pid)
	}
	return err
}

func (w *processWatch) release() {
	if w.proc != nil {
		w.proc.Close()
		w.proc = nil
	}
}

// wakeOnce wakes the check once per dead process, because a stale PID file names the same one at every read.
func (w *processWatch) wakeOnce(pid int) {
	if w.dead != pid {
		w.dead = pid
		w.wake()
	}
}

// readPidFile returns the process ID on the first line of a file. Errors never reveal the file's content.
func readPidFile(name string) (int, error) {
	text, err := readStart(name, 64)
	if err != nil {
		return 0, err
	}
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(first))
	if err != nil || pid < 1 {
		return 0, fmt.Errorf("%s holds no process id", name)
	}
	return pid, nil
}

// AwaitExit returns nil when the process pid has exited, or an error if it cannot be watched. Process IDs are reused,
// so it opens a handle first and then calls verify to confirm that this is the intended process.
func AwaitExit(ctx context.Context, pid int, verify func() bool) error {
	p, err := openProcess(pid)
	if err != nil {
		return fmt.Errorf("process %d: %w", pid, err)
	}
	defer p.Close()
	if !verify() {
		return fmt.Errorf("process ID %d now belongs to another process", pid)
	}
	for {
		exited, err := p.wait(ctx, time.Hour)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case exited || err != nil:
			return err
		}
	}
}
