package switchover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"muster/catalog/pkg/atomicfile"
)

// The steps that change a host run as a job in a transient unit. A switch often disturbs the very session that started
// it, and a move that ended with the terminal could leave the host without any agent.
const jobUnit = "muster-switch.service"

// job is what the command hands to that unit. It holds tokens, so its file is in /run, and only root can read it.
type job struct {
	Options
	Undo bool // otherwise the job is a move
}

// lock refuses a host on which no switch can run now. The lock ends with the process, and a job may outlive that.
func (s *Switch) lock(ctx context.Context) (unlock func(), err error) {
	if booted, err := exists(s.path("/run/systemd/system")); err != nil || !booted {
		return nil, errors.Join(err, errors.New("this host does not run systemd, which the command needs. "+byHand))
	}

	if err := makeOpenDir(s.path(runDir)); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(s.path(lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = f.Close() } // nothing was written

	locked, err := tryLock(f)
	var state unitState
	if err == nil {
		state, err = s.stateOf(ctx, jobUnit)
	}
	if err == nil && (!locked || state.isRunning) {
		err = errors.New("another switch is running on this host. To follow it, run: journalctl -f -u muster-switch")
	}

	if err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// runJob starts a job, and prints its log until it ends. If ctx ends first, the job goes on.
func (s *Switch) runJob(ctx context.Context, j job) error {
	text, err := json.Marshal(j)
	if err != nil {
		return err
	}
	if err := errors.Join(atomicfile.Replace(s.path(jobFile), text), atomicfile.Replace(s.path(logFile), nil)); err != nil {
		return err
	}
	log, err := os.Open(s.path(logFile))
	if err != nil {
		return err
	}
	defer log.Close()

	// systemd runs ExecStopPost= however the job ends, even if it is killed.
	ended := make(chan error, 1)
	go func() {
		_, err := s.System.Run(ctx, "systemd-run", "--quiet", "--wait", "--collect", "--unit="+jobUnit,
			"--description=Switch between Consul and muster", "--property=TimeoutStopSec=10min",
			"--property=ExecStopPost="+program+" consul switch settle", program, "consul", "switch", "work")
		ended <- err
	}()
	printed, err := s.follow(log, ended)

	switch {
	case ctx.Err() != nil:
		return errors.New("the switch goes on in the background. To follow it, run: journalctl -f -u muster-switch")
	case err != nil && printed:
		return ErrReported
	case err != nil:
		return errors.Join(err, atomicfile.Remove(s.path(jobFile)))
	}
	return nil
}

// follow prints what is added to a log until the job has ended, and returns the job's error.
func (s *Switch) follow(log io.Reader, ended <-chan error) (printed bool, err error) {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()

	for running := true; running; {
		select {
		case err = <-ended:
			running = false
		case <-ticker.C:
		}

		n, _ := io.Copy(s.Out, log) // the job's outcome counts, also if the terminal is gone
		printed = printed || n > 0
	}
	return printed, err
}

// Work is the main program of the job's unit.
func (s *Switch) Work(ctx context.Context) error {
	return s.inJob(func(j job) error {
		if j.Undo {
			return s.undo(ctx)
		}
		return s.move(ctx)
	})
}

// Settle runs after [Switch.Work], however that has ended. It puts Consul back unless a move was verified.
func (s *Switch) Settle(ctx context.Context) error {
	return s.inJob(func(j job) error {
		if err := atomicfile.Remove(s.path(jobFile)); err != nil {
			return err
		}

		rec, err := s.readRecord()
		switch {
		case err != nil:
			return err
		case rec == nil: // a move has changed nothing else yet
			return s.unmark(ctx)
		case rec.Verified || j.Undo:
			return nil
		}

		s.say("Putting Consul back.")
		if err := s.giveBack(ctx, rec, s.readMuster(ctx, rec), rec.Before.registrations); err != nil {
			return err
		}
		return errors.New("the host has not moved")
	})
}

// inJob calls f with the operator's options. The output and the error also go to the log that the command follows.
func (s *Switch) inJob(f func(job) error) error {
	var j job
	text, err := os.ReadFile(s.path(jobFile))
	if err == nil {
		err = json.Unmarshal(text, &j)
	}
	if err != nil {
		return fmt.Errorf(`only "apply" and "undo" run this command: %w`, err)
	}

	log, err := os.OpenFile(s.path(logFile), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer log.Close()

	s.Options = j.Options
	s.Out = io.MultiWriter(log, s.Out)

	err = f(j)
	if err == nil || errors.Is(err, ErrReported) {
		return err
	}
	for line := range strings.SplitSeq("Error: "+err.Error(), "\n") {
		s.say("%s", line)
	}
	return ErrReported
}
