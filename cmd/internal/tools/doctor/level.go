package doctor

import (
	"fmt"
	"slices"

	"muster/catalog/stats"
)

// levelFacts describes what keeps the cluster's level from rising.
type levelFacts struct {
	info    stats.Values
	setting int // max_level in this agent's files; 0 if they lack it
	server  bool
	newest  int // the level of the agent's release; 0 if it is not known
}

func (f levelFacts) evaluate() []Finding {
	return slices.Concat(f.evaluateSetting(), f.evaluateLimit(), f.evaluateWait())
}

// evaluateSetting warns if this agent's max_level does not do what it says.
func (f levelFacts) evaluateSetting() []Finding {
	level, _ := f.info.Int(stats.Level) // only servers know it
	kept := f.info.Text(stats.MaxLevel) != ""

	switch {
	case f.setting == 0:
		return nil
	case f.setting < level:
		return warn(fmt.Sprintf("set it to %d, or remove it", level),
			"max_level is %d, but the cluster has level %d already, so a release of level %[1]d cannot read its data", f.setting, level)
	case f.newest > 0 && f.setting > f.newest:
		return warn("to allow a rollback, set it to the level that `muster info` shows on a server",
			"max_level is %d, and holds nothing back: the newest level is %d", f.setting, f.newest)
	case !f.server && !kept && f.setting < f.newest:
		return warn("set it on the servers, or remove it",
			"max_level is %d, but a client ignores it, and no server keeps the level", f.setting)
	}

	return nil
}

func (f levelFacts) evaluateLimit() []Finding {
	kept := f.info.Text(stats.MaxLevel)
	if kept == "" {
		return nil
	}

	newest := f.info.Text(stats.NewestLevel)
	remedy := fmt.Sprintf("when you need no rollback, set max_level to %s on the servers, and reload them", newest)

	return warn(remedy, "max_level keeps the cluster at level %s, without the features of level %s", kept, newest)
}

func (f levelFacts) evaluateWait() []Finding {
	servers := f.info.Text(stats.LevelWaitsFor)
	if servers == "" {
		return nil
	}

	return warn("correct the files there, and reload",
		"the level does not rise, because wrong config files may hide a max_level on %s", servers)
}
