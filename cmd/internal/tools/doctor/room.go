package doctor

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"muster/catalog/admission"
	"muster/catalog/stats"
)

const roomRemedy = "remove the instances, checks or tags that are not needed, or set " + admission.LimitKey +
	" on all servers to four times the room that you need"

// checkRoom names the service that takes the most of its room, and this agent's registrations that have none.
func checkRoom(_ context.Context, c *agentInfo) []Finding {
	info := c.stats()
	if refused := evaluateLackOfRoom(info.List(stats.NoRoom)); refused != nil {
		return refused
	}

	room, _ := info.Uint(stats.Room)
	used, known := info.Uint(stats.FullestBytes)
	switch {
	case !known:
		return skip("this agent's version does not count it")
	case room == 0:
		return ok("%s %s, and has no limit until the cluster's level rises", describeFullest(info), formatSize(used))
	}

	text := fmt.Sprintf("%s %s of %s", describeFullest(info), formatSize(used), formatSize(room))
	if used >= room/4*3 {
		return warn(roomRemedy, "%s", text)
	}
	return ok("%s", text)
}

// describeFullest returns the subject and verb of a sentence about the fullest room.
func describeFullest(info stats.Values) string {
	if service := info.Text(stats.FullestService); service != "" {
		return fmt.Sprintf("the largest service, %.64q, takes", service)
	}
	if node := info.Text(stats.FullestNode); node != "" {
		return fmt.Sprintf("no service is as large as the own checks of node %.64q, which take", node)
	}
	return "the largest service takes"
}

// evaluateLackOfRoom lists the registrations that are refused for their size. The reasons say what to do about each.
func evaluateLackOfRoom(refused map[string]string) (out []Finding) {
	for reason, names := range namesByReason(refused) {
		out = append(out, fail("the agent registers it by itself once it fits: see reference/load.md#the-room-of-a-service",
			"the servers have no room for %s: %s", shortList(names), reason)...)
	}
	return out
}

// namesByReason yields each reason of a list of refusals with the names that have it. Both are sorted.
func namesByReason(refused map[string]string) iter.Seq2[string, []string] {
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(refused)) {
		names[refused[name]] = append(names[refused[name]], name)
	}

	return func(yield func(string, []string) bool) {
		for _, reason := range slices.Sorted(maps.Keys(names)) {
			if !yield(reason, names[reason]) {
				return
			}
		}
	}
}
