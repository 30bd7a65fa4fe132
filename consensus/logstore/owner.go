package logstore

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"muster/consensus/disk"
)

// ownerText matches the node ID as claim writes it to the stable store.
var ownerText = regexp.MustCompile(regexp.QuoteMeta(disk.KeyID) + `([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})`)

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
		id := string(m[1])
		if owner != "" && owner != id {
			return "", nil // one of the copies is damaged
		}
		owner = id
	}
	return owner, nil
}

// claim binds the directory to a node ID, or checks the ID it is bound to. Votes cast under one ID must not be reused
// or forgotten under another.
func claim(b *Backend, dir, nodeID string) error {
	existing, err := b.HasState()
	if err != nil {
		return fmt.Errorf("read raft state of %s: %w", dir, err)
	}
	id, err := b.Value(disk.KeyID)
	switch {
	case err != nil:
		return fmt.Errorf("read node id of %s: %w", dir, err)
	case id == "" && existing:
		return fmt.Errorf("data directory %s holds raft state without a node id: it was not written by muster, or only in part", dir)
	case id == "":
		return b.Stable.Set([]byte(disk.KeyID), []byte(nodeID))
	case id != nodeID:
		return fmt.Errorf("data directory %s belongs to node id %s, but this node's id is %s: restore the former node id or use another directory", dir, id, nodeID)
	}
	return nil
}
