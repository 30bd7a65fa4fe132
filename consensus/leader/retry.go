package leader

import (
	"log/slog"
	"time"

	"muster/catalog/pkg/wait"
)

// Bounds of the backoff after a duty has failed.
const (
	minRetryDelay = 100 * time.Millisecond
	maxRetryDelay = time.Second
)

// retrier paces a duty that keeps failing. The zero value is ready to use.
type retrier struct{ failures int }

// record takes the result of an attempt. After a failure it returns the delay before the next one. It logs only the
// first failure in a row.
func (r *retrier) record(err error, log *slog.Logger, msg string) (delay time.Duration, failed bool) {
	if err == nil {
		r.failures = 0
		return 0, false
	}
	if r.failures++; r.failures == 1 {
		log.Warn(msg, "error", err)
	}
	return wait.Backoff{Min: minRetryDelay, Max: maxRetryDelay}.Delay(r.failures - 1), true
}
