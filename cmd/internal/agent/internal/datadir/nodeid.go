package datadir

import (
	"uuid"

	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"muster/catalog/pkg/atomicfile"
	"muster/consensus/logstore"
)

// The node ID is stored in node-id as plain text. node-id.copy repeats it with a checksum, because one damaged digit
// would turn the node into another one.
const (
	nodeIDFile     = "node-id"
	nodeIDCopyFile = "node-id.copy"
)

// NodeID returns this node's UUID: the configured one, the one saved in dir, or a new one, which it saves. With an
// empty dir, every start gets a new ID.
func NodeID(dir, configured string, log *slog.Logger) (string, error) {
	switch {
	case dir == "" && configured == "":
		return uuid.New().String(), nil
	case dir == "":
		return strings.ToLower(configured), nil
	case configured != "":
		if err := CheckNodeID(dir, configured); err != nil {
			return "", err
		}
		return writeNodeID(dir, configured)
	}
	path := filepath.Join(dir, nodeIDFile)
	id, err := readUUID(path)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing && !atomicfile.IsDamage(err) {
		return "", fmt.Errorf("read node id: %w", atomicfile.Explain(err))
	}
	copied := readNodeIDCopy(dir, log)
	known, err2 := knownNodeID(dir, copied, missing)
	if err2 != nil {
		return "", err2
	}
	if err == nil && differsByDamage(id, known) {
		err = fmt.Errorf("it holds %s, but its copy holds %s", id, known)
	}
	switch {
	case err == nil && id == copied:
		return id, nil
	case err == nil:
		return writeNodeID(dir, id) // written by an earlier release or an operator
	case missing && known != "":
		log.Warn("node-id is missing; restored it from a copy", "id", known)
	case known != "":
		atomicfile.GiveUp(log, path, "nothing: the id is known from a copy, "+known, err)
	case !missing:
		atomicfile.GiveUp(log, path, "the id of this node; it gets a new one", err)
	}
	if known == "" {
		known = uuid.New().String()
	}
	return writeNodeID(dir, known)
}

// CheckNodeID refuses a configured ID if a server has voted under another. Raft would refuse it too, but only after it has
// replaced the saved ID.
func CheckNodeID(dir, configured string) error {
	if dir == "" || configured == "" {
		return nil
	}

	owner, err := logstore.Owner(filepath.Join(dir, "raft"))
	if err != nil {
		return fmt.Errorf("read node id: %w", atomicfile.Explain(err))
	}
	if owner != "" && !strings.EqualFold(owner, configured) {
		return fmt.Errorf("data directory %s belongs to node id %s, but node_id is %s: remove that key, or use another directory", dir, owner, configured)
	}
	return nil
}

// knownNodeID returns the ID recorded outside node-id, or "" if there is none. A client whose node-id was deleted gets
// a new ID: that is how operators separate cloned hosts. A server keeps the ID under which it has voted.
func knownNodeID(dir, copied string, deleted bool) (string, error) {
	raftDir := filepath.Join(dir, "raft")
	if _, err := os.Stat(raftDir); errors.Is(err, fs.ErrNotExist) && deleted {
		return "", nil
	}
	if copied != "" {
		return copied, nil
	}
	id, err := logstore.Owner(raftDir)
	if err != nil {
		return "", fmt.Errorf("read node id: %w", atomicfile.Explain(err))
	}
	return id, nil
}

// differsByDamage reports whether two IDs differ in so few digits that one is a damaged copy of the other.
func differsByDamage(a, b string) bool {
	const few = 4
	n := 0
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			n++
		}
	}
	return n > 0 && n <= few
}

func readUUID(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	id, err := uuid.Parse(strings.TrimSpace(string(data)))
	if err != nil {
		return "", fmt.Errorf("it does not hold a UUID: %w", err)
	}
	return id.String(), nil
}

// readNodeIDCopy returns the ID in node-id.copy, or "" if the file is missing or damaged.
func readNodeIDCopy(dir string, log *slog.Logger) string {
	path := filepath.Join(dir, nodeIDCopyFile)
	data, err := os.ReadFile(path)
	id, _, _ := strings.Cut(string(data), " ")
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return ""
	case err == nil && string(data) == nodeIDCopy(id):
		return id
	case err == nil:
		err = errors.New("the checksum does not match")
	}
	atomicfile.GiveUp(log, path, "nothing: it is a copy of node-id", err)
	return ""
}

func nodeIDCopy(id string) string { return fmt.Sprintf("%s %x\n", id, sha256.Sum256([]byte(id))) }

// writeNodeID saves id in dir and returns it in lower case.
func writeNodeID(dir, id string) (string, error) {
	id = strings.ToLower(id)
	for name, text := range map[string]string{nodeIDFile: id + "\n", nodeIDCopyFile: nodeIDCopy(id)} {
		if err := atomicfile.Replace(filepath.Join(dir, name), []byte(text)); err != nil {
			return "", fmt.Errorf("write node id: %w", atomicfile.Explain(err))
		}
	}
	return id, nil
}
