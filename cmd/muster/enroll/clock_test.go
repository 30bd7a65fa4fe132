package enroll

import (
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/pkg/timesync"
	"muster/cmd/muster/console"
)

// undatedCommands accepts any clock, because virtual time begins in 2000.
func undatedCommands(c *console.Console) []*cli.Command { return Commands(c, time.Time{}) }

func TestCheckClock(t *testing.T) {
	committed := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	for _, row := range []struct {
		name           string
		now, committed time.Time
		synced         timesync.State
		refuses, warns bool
	}{
		{name: "right", now: committed, committed: committed, synced: timesync.On},
		{name: "not synchronized", now: committed, committed: committed, synced: timesync.Off, warns: true},
		{name: "eleven months before the commit", now: committed.AddDate(0, -11, 0), committed: committed},
		{name: "thirteen months before the commit", now: committed.AddDate(0, -13, 0), committed: committed, refuses: true},
		{name: "a build without a date", now: time.Unix(0, 0)},
	} {
		var warnings strings.Builder
		err := checkClock(&warnings, row.now, row.committed, row.synced)
		if (err != nil) != row.refuses || (warnings.Len() > 0) != row.warns {
			t.Errorf("%s: the error is %v, and the warning %q", row.name, err, warnings.String())
		}
	}
}
