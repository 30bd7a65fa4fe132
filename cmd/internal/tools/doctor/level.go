package doctor

import (
	"fmt"
	"strconv"
)

// evaluateLevel reports what max_level does. stats is the group catalog, and setting the key in this agent's files.
func evaluateLevel(stats map[string]string, setting int) []Finding {
	var out []Finding

	// Only servers know the level.
	if level, err := strconv.Atoi(stats["level"]); err == nil && setting > 0 && setting < level {
		out = warn(fmt.Sprintf("set it to %d, or remove it", level),
			"max_level is %d, but the cluster has level %d already, so an older release cannot read its data", setting, level)
	}

	if kept := stats["max_level"]; kept != "" {
		remedy := fmt.Sprintf("when you need no way back, set max_level to %s on the servers, and reload them", stats["newest_level"])
		out = append(out, warn(remedy, "max_level keeps the cluster at level %s, without the features of level %s", kept, stats["newest_level"])...)
	}

	return out
}
