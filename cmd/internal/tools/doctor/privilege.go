package doctor

import (
	"os"

	"muster/cmd/internal/image"
)

// withPrivilege says how to run doctor so that it may read the agent's files.
func withPrivilege() string {
	if image.Runs(os.Getenv) {
		return "as the agent's user"
	}
	return "with sudo"
}

// skipClosed skips the check of a directory that is closed to this user.
func skipClosed(dir string) []Finding {
	return skip("this user may not use %s: run doctor %s to check it", dir, withPrivilege())
}
