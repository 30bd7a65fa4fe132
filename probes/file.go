package probes

import (
	"context"
	"fmt"
	"os"
	"time"

	"muster/catalog"
)

// openFile prepares a check that a file exists and is not too old. A hung file system blocks at most one goroutine,
// because the next probe waits for the same call.
func openFile(*catalog.CheckDefinition, *egress) (probe, func()) {
	var pending chan Result // set while a stat call is in progress
	var last lastChange     // used by that call
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		if pending == nil {
			pending = make(chan Result, 1)
			go func(answer chan<- Result) { answer <- fileResult(def, &last, time.Now()) }(pending)
		}
		select {
		case res := <-pending:
			pending = nil
			return res
		case <-ctx.Done():
			return errorResult(ctx, fmt.Sprintf("file %q", def.File), ctx.Err())
		}
	}, func() {}
}

// lastChange remembers when a file got its date. A date in the future comes from a wrong clock, and does not show
// whether anybody still writes the file.
type lastChange struct{ date, seen time.Time }

// age returns the time since a file's last change, which was no later than the first look at its date.
func (l *lastChange) age(date, now time.Time) time.Duration {
	if !date.Equal(l.date) {
		l.date, l.seen = date, now
	}
	return max(now.Sub(date), now.Sub(l.seen))
}

func fileResult(def *catalog.CheckDefinition, last *lastChange, now time.Time) Result {
	info, err := os.Stat(def.File)
	if err != nil {
		return Result{Status: catalog.Critical, Output: fmt.Sprintf("file %q: %v", def.File, err)}
	}
	age := last.age(info.ModTime(), now)
	text := fmt.Sprintf("file %q: %d bytes, changed %v ago", def.File, info.Size(), age.Round(time.Millisecond))
	if def.MaxAge > 0 && age > def.MaxAge {
		return Result{Status: catalog.Critical, Output: fmt.Sprintf("%s, which is over %v", text, def.MaxAge)}
	}
	return Result{Status: catalog.Passing, Output: text}
}
