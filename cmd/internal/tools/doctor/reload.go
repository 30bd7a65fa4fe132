package doctor

import (
	"context"

	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
)

// checkReload finds out whether the agent runs with what its config files say.
func checkReload(_ context.Context, c *agentInfo) []Finding {
	found := evaluateReload(c.stats())
	if why := c.stats().Text(stats.HostsFileError); why != "" {
		found = append(found, fail("restore it, or remove dns_config.hosts_file. Until then the agent has only the names that it read before",
			"the hosts file cannot be read: %s", why)...)
	}
	return found
}

func evaluateReload(info stats.Values) []Finding {
	const repair = "correct the files, and run `muster reload`. `muster validate` and the log list all mistakes"
	mistakes, known := info.Int(stats.Mistakes)
	switch changed := info.Text(stats.ChangedFiles); {
	case !known:
		return skip("this version of the agent does not tell")
	case info.Text(stats.NextMistake) != "":
		return fail(repair, "the agent cannot use the changes of %s: %s", changed, info.Text(stats.NextMistake))
	case mistakes > 0:
		return fail(repair, "the last start or reload found %s: %s", terminal.Count(mistakes, "mistake"), info.Text(stats.FirstMistake))
	case changed != "":
		return warn("run `muster reload`", "changed since the last reload: %s", changed)
	}
	return ok("the agent runs with its present config files")
}
