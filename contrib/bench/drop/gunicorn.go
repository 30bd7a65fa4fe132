//go:build linux

package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/cluster/fleet"
)

const (
	gunicornWorkers = 4
	// gunicornLoad is the share of the time in which the workers are busy, while all instances get requests.
	gunicornLoad = 0.7

	// A random instance stops for pauseLength, at a random time in the first half of each pausePeriod.
	pauseLength = 2 * time.Second
	pausePeriod = 30 * time.Second
)

//go:embed sleeper.py
var sleeper []byte

// startGunicorns starts a gunicorn for each instance of an episode.
func startGunicorns(e *episode) (disturbance, error) {
	if err := os.WriteFile(filepath.Join(e.dir, "sleeper.py"), sleeper, 0o600); err != nil {
		return nil, err
	}
	workSeconds := gunicornLoad * gunicornWorkers * float64(e.instances) / float64(e.rate)

	var all []*fleet.Process
	for i := range e.instances {
		cmd := exec.Command("gunicorn", "--workers", strconv.Itoa(gunicornWorkers), "--bind", e.address(i), "sleeper")
		cmd.Dir = e.dir
		cmd.Env = append(os.Environ(), fmt.Sprintf("WORK_SECONDS=%f", workSeconds))

		p, err := fleet.StartProcess(cmd, filepath.Join(e.dir, "gunicorn.log"))
		if err != nil {
			return nil, err
		}
		e.atEnd(func() error { return p.Stop(syscall.SIGTERM) })
		all = append(all, p)
	}

	return func(ctx context.Context) error {
		for period := time.Duration(0); period < e.window; period += pausePeriod {
			at := span{period, period + pausePeriod/2}.draw(e.rng)
			if err := e.sleepUntil(ctx, at); err != nil {
				return err
			}

			if err := pause(ctx, all[e.rng.IntN(len(all))]); err != nil {
				return fmt.Errorf("pause gunicorn: %w", err)
			}
		}
		return nil
	}, nil
}

// pause stops a process and its workers for pauseLength.
func pause(ctx context.Context, p *fleet.Process) error {
	if err := syscall.Kill(-p.PID(), syscall.SIGSTOP); err != nil {
		return err
	}

	err := wait.Sleep(ctx, pauseLength)
	return errors.Join(err, syscall.Kill(-p.PID(), syscall.SIGCONT))
}
