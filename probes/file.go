package probes

import (
	"context"
	"fmt"
	"os"
	"time"

	"muster/catalog"
)

// openFile prepares a check that a file exists and is not too old.
func openFile(*catalog.CheckDefinition, *egress) (probe, func()) {
	var last lastChange
	return func(_ context.Context, def *catalog.CheckDefinition) Result {
		return fileResult(def, &last, time.Now())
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
