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
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		if pending == nil {
			pending = make(chan Result, 1)
			go func(answer chan<- Result) { answer <- fileResult(def, time.Now()) }(pending)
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

func fileResult(def *catalog.CheckDefinition, now time.Time) Result {
	info, err := os.Stat(def.File)
	if err != nil {
		return Result{catalog.Critical, fmt.Sprintf("file %q: %v", def.File, err)}
	}
	age := max(0, now.Sub(info.ModTime())) // the clock may have been set back
	text := fmt.Sprintf("file %q: %d bytes, changed %v ago", def.File, info.Size(), age.Round(time.Millisecond))
	if def.MaxAge > 0 && age > def.MaxAge {
		return Result{catalog.Critical, fmt.Sprintf("%s, which is over %v", text, def.MaxAge)}
	}
	return Result{catalog.Passing, text}
}
