package probes

import (
	"context"
	"fmt"
	"time"
)

// AwaitExit returns nil when the process pid has exited, or an error if it cannot be watched. Process IDs are reused,
// so it opens a handle first and then calls verify to confirm that this is the intended process.
func AwaitExit(ctx context.Context, pid int, verify func() bool) error {
	p, err := openProcess(pid)
	if err != nil {
		return fmt.Errorf("process %d: %w", pid, err)
	}
	defer p.Close()
	if !verify() {
		return fmt.Errorf("process %d is another one", pid)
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
