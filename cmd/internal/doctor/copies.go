package doctor

import (
	"context"
	"time"
)

// recentDifference is for how long a copy that was repaired is worth a warning.
const recentDifference = time.Hour

// rejoinRemedy explains how to replace a server's data without losing writes that only it holds. Callers put the
// subject in front of it. Without -stale, another server would answer the export.
const rejoinRemedy = "may hold acknowledged writes that the others lack. Export them on that server first: " +
	"`muster kv export -stale > keys.json` and `muster snapshot save -stale old.snap`. " +
	"Then stop the agent, move the directory raft out of its data directory, and start the agent: it joins with the cluster's data"

func lookAtCopies(_ context.Context, c *chart) []Finding {
	return judgeCopies(c.self.Stats["differences"])
}

// judgeCopies looks at what an agent found when it compared its data with that of the servers.
func judgeCopies(stats map[string]string) []Finding {
	const remedy = "run `muster doctor` on the servers. A server may have been started from an old copy of its data directory, and have lost writes"
	age, err := time.ParseDuration(stats["last_copy_age"])
	switch {
	case stats == nil:
		return skip("this version of the agent does not compare its data")
	case stats["withdrawn"] == "true":
		return fail("this server "+rejoinRemedy, "%s", stats["server"])
	case stats["server"] != "":
		return fail("compare the servers with `muster kv export -stale` on each, and choose the data to keep. If that is the data of the others: this server "+rejoinRemedy,
			"this server still takes part, but %s", stats["server"])
	case stats["copy"] != "":
		return fail(remedy, "a copy of the catalog differs from its server's and waits to be reloaded: %s", stats["copy"])
	case err == nil && age < recentDifference:
		return warn(remedy, "the copy of the catalog of %s differed from its server's %s ago, and was reloaded (%s in all since the start)", stats["last_copy"], age, stats["copies"])
	}
	return ok("no difference from the data of the servers is known")
}
