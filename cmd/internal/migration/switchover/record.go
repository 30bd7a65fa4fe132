package switchover

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checkedjson"
)

const recordVersion = 1

// record is written before a move changes anything but the mark, and has all that is needed to finish the move or to undo it. It
// holds no token. The names of its fields, and of the types in it, are stored as JSON keys.
type record struct {
	Version    int
	Unit       string // Consul's
	ConsulAddr string // of the HTTP API that passes from Consul to muster

	Before baseline
	Copies []copiedFile
	// OwnFiles hold what programs had registered with muster before the move. An undo keeps them.
	OwnFiles []string

	Verified bool // muster was found to be as good as Consul, and the copy of Consul's data is deleted
}

// copiedFile is a copy of one of Consul's service files.
type copiedFile struct {
	From, To string
	SHA256   string
}

// stage says how far a host has come.
type stage int

const (
	onConsul    stage = iota // no switch has begun
	leftOver                 // Consul has the ports, but a move or an undo was interrupted
	unverified               // muster has the ports, but the move was interrupted
	moved                    // by this command
	movedByHand              // as the reference describes it
)

// progress returns the host's stage, and the record if there is one.
func (s *Switch) progress() (stage, *record, error) {
	decided, err := exists(s.path(decidingFile))
	if err != nil {
		return 0, nil, err
	}
	rec, err := s.readRecord()
	if err != nil {
		return 0, nil, err
	}

	switch {
	case rec == nil && decided:
		return movedByHand, nil, nil
	case rec == nil:
		return onConsul, nil, nil
	case !decided:
		return leftOver, rec, nil
	case !rec.Verified:
		return unverified, rec, nil
	}
	return moved, rec, nil
}

// readRecord returns nil if there is no record.
func (s *Switch) readRecord() (*record, error) {
	var rec record
	err := checkedjson.Read(s.path(recordFile), &rec)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("the record of this host's move cannot be read: %w. %s, and then delete %s", err, byHand, stateDir)
	case rec.Version != recordVersion:
		return nil, fmt.Errorf("a later release of muster has moved this host. Install it again, or do without the command. %s", byHand)
	}
	return &rec, nil
}

func (s *Switch) writeRecord(rec *record) error {
	dir := s.path(stateDir)
	if err := makeOpenDir(dir); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(filepath.Dir(dir)); err != nil {
		return err
	}
	return checkedjson.Write(s.path(recordFile), rec)
}

func (s *Switch) removeRecord() error {
	if err := atomicfile.Remove(s.path(recordFile)); err != nil {
		return err
	}
	return os.RemoveAll(s.path(stateDir))
}

// makeOpenDir creates a directory that every user can enter, whatever the umask is. Its files protect themselves.
func makeOpenDir(path string) error {
	if err := os.MkdirAll(path, 0o755); err != nil {
		return err
	}
	return os.Chmod(path, 0o755)
}
