package doctor

import (
	"context"
	"strconv"

	"muster/cmd/internal/terminal"
)

// checkReload finds out whether the agent runs with what its config files say.
func checkReload(_ context.Context, c *agentInfo) []Finding {
	found := evaluateReload(c.self.Stats["config"])
	if why := c.stat("config", "hosts_file_error"); why != "" {
		found = append(found, fail("restore it, or remove dns_config.hosts_file. Until then the agent has only the names that it read before",
			"the hosts file cannot be read: %s", why)...)
	}
	return found
}

func evaluateReload(stats map[string]string) []Finding {
	const repair = "correct the files, and run `muster reload`. `muster validate` and the log list all mistakes"
	mistakes, err := strconv.Atoi(stats["mistakes"])
	switch changed := stats["changed_files"]; {
	case err != nil:
		return skip("this version of the agent does not tell")
	case stats["next_mistake"] != "":
		return fail(repair, "the agent cannot use the changes of %s: %s", changed, stats["next_mistake"])
	case mistakes > 0:
		return fail(repair, "the last start or reload found %s: %s", terminal.Count(mistakes, "mistake"), stats["first_mistake"])
	case changed != "":
		return warn("run `muster reload`", "changed since the last reload: %s", changed)
	}
	return ok("the agent runs with its present config files")
}
