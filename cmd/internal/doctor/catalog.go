package doctor

import (
	"context"
	"time"
)

// staleAge is the age of the catalog above which doctor warns.
const staleAge = 10 * time.Second

func checkCatalog(_ context.Context, c *agentInfo) []Finding {
	f := catalogFacts{
		ready: c.stat("catalog", "ready") == "true", index: c.stat("catalog", "index"), age: c.stat("catalog", "age"),
		fromDisk: c.stat("view", "from_disk") == "true", server: c.stat("view", "server"),
	}
	return f.evaluate()
}

// catalogFacts describes the catalog that the agent answers from.
type catalogFacts struct {
	ready      bool
	index, age string
	fromDisk   bool   // a client still uses the copy that it loaded from disk
	server     string // the server that feeds this client; empty if none, or on a server
}

func (f catalogFacts) evaluate() []Finding {
	const remedy = "check that the servers run, have a leader, and can be reached on port 8300 (`muster members`, the agent's log)"
	age, err := time.ParseDuration(f.age)
	switch {
	case !f.ready:
		return fail(remedy, "not loaded yet: DNS answers SERVFAIL")
	case err != nil:
		return fail("", "the agent reports the age %q", f.age)
	case f.fromDisk:
		return warn(remedy, "answers come from the copy on disk, index %s: no server has updated this client since it started", f.index)
	case age > staleAge:
		return warn(remedy, "index %s, last current %s ago: answers are stale", f.index, age.Round(time.Second))
	case f.server != "":
		return ok("index %s, current %s ago, updated by %s", f.index, age, f.server)
	}
	return ok("index %s, current %s ago", f.index, age)
}
