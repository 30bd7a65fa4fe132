package enroll

import (
	"context"
	"fmt"
	"io"
	"time"

	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/consensus/enroll"
)

// keepTrying repeats an attempt for some time, while waiting can cure its failure. It never cuts an attempt short,
// because the servers may have admitted the host by then.
func keepTrying(ctx context.Context, limit time.Duration, progress io.Writer, attempt func() error) error {
	deadline := time.Now().Add(limit)
	backoff := wait.Backoff{Min: 500 * time.Millisecond, Max: 5 * time.Second}
	reports := throttle.Log{Interval: time.Minute}

	for {
		err := attempt()
		if limit == 0 || !enroll.IsTemporary(err) {
			return err
		}

		left := time.Until(deadline)
		if left <= 0 {
			return fmt.Errorf("this host has not enrolled within %v: %w", limit, err)
		}
		if reports.Allow() {
			fmt.Fprintf(progress, "Trying again for up to %v: %v\n", left.Round(time.Second), err)
		}

		if wait.Sleep(ctx, min(backoff.Next(), left)) != nil {
			return err
		}
	}
}
