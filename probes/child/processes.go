package child

import (
	"fmt"
	"strings"
)

// process is a running process. Zombies are never listed.
type process struct {
	pid, parent, group int
	name               string
}

// inGroup returns the processes of a group.
func inGroup(group int) (found []process) {
	for _, p := range processes() {
		if p.group == group {
			found = append(found, p)
		}
	}
	return found
}

// descendants returns the processes that descend from pid or belong to group.
func descendants(pid, group int) (found []process) {
	all := processes()
	for parents := map[int]bool{pid: true}; ; {
		before := len(parents)
		for _, p := range all {
			if parents[p.parent] {
				parents[p.pid] = true
			}
		}
		if len(parents) > before {
			continue
		}
		for _, p := range all {
			if p.pid != pid && (parents[p.pid] || p.group == group) {
				found = append(found, p)
			}
		}
		return found
	}
}

// names formats processes for a message.
func names(list []process) string {
	var names []string
	for _, p := range list {
		names = append(names, fmt.Sprintf("%s (%d)", p.name, p.pid))
	}
	return strings.Join(names, ", ")
}
