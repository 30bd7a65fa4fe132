package overlay

import (
	"log/slog"
	"slices"
	"time"

	"muster/catalog/state"
)

// lastingTime is the age from which an exclusion is worth a line in the log. Every slow commit causes a shorter one.
const lastingTime = 5 * time.Second

// lastingLog logs when DNS differs from the catalog for long, and when that ends.
type lastingLog struct{ logged bool }

func (l *lastingLog) log(to *slog.Logger, list []state.Exclusion, now time.Time) {
	if l.logged {
		if len(list) == 0 {
			l.logged = false
			to.Info("DNS follows the catalog alone again")
		}
		return
	}

	i := slices.IndexFunc(list, func(x state.Exclusion) bool { return now.Sub(x.Since) >= lastingTime })
	if i < 0 {
		return
	}

	l.logged = true
	to.Info("DNS leaves out instances whose failure the catalog here does not have yet",
		"node", list[i].Node, "instance", list[i].ID, "evidence", list[i].Evidence)
}
