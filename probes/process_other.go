//go:build !linux

package probes

import (
	"context"
	"errors"
	"time"
)

// process is a stub. On this system, validation rejects definitions that watch a process.
type process struct{ pid int }

func openProcess(int) (*process, error) { return nil, errors.ErrUnsupported }

func (p *process) wait(context.Context, time.Duration) (bool, error) {
	return false, errors.ErrUnsupported
}

func (p *process) Close() {}
