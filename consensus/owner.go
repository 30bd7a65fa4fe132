package consensus

import (
	"os"
	"path/filepath"
	"regexp"
)

// ownerText matches the node ID as claim writes it to the stable store.
var ownerText = regexp.MustCompile(regexp.QuoteMeta(keyID) + `([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})`)

// Owner returns the node ID that a raft directory is bound to, or "" if there is none. It searches the raw file instead
// of opening the database, which may be damaged.
func Owner(dir string) (string, error) {
	data, err := os.ReadFile(filepath.Join(dir, "wal", "wal-meta.db"))
	if os.IsNotExist(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	owner := ""
	for _, m := range ownerText.FindAllSubmatch(data, -1) { // stale database pages also match
		if id := string(m[1]); owner != "" && owner != id {
			return "", nil // one of the copies is damaged
		} else {
			owner = id
		}
	}
	return owner, nil
}
