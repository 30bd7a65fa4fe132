package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"

	"muster/catalog/pkg/checksum"
)

// highWater records the last appended entry in a separate file. Without it, a log that lost its last entries would look
// like one whose last write was torn. It is written after each append without fsync, so after a power loss it can be
// behind the log but never ahead.
//
// The mark says that a given segment contained a given entry. That stays true whatever happens to the log later, even
// under an older release, because entries are never removed from a segment file.
type highWater struct {
	mu   sync.Mutex
	file *os.File
	mark mark
}

// mark is a segment ID and the index of its last entry.
type mark struct{ segment, index uint64 }

const (
	highWaterFile = "reach"
	markSize      = 20
)

// openHighWater opens the mark of the log in dir. The mark is zero if the file is missing or damaged.
func openHighWater(dir string, log hclog.Logger) (*highWater, error) {
	path := filepath.Join(dir, highWaterFile)
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	r := &highWater{file: f}
	if r.mark, err = parseMark(old); err != nil && len(old) > 0 {
		log.Warn("damaged file is written again, nothing is lost", "file", path, "error", err)
		return r, f.Truncate(0)
	}
	return r, nil
}

func parseMark(b []byte) (mark, error) {
	if len(b) != markSize || binary.LittleEndian.Uint32(b[16:]) != checksum.Sum(b[:16]) {
		return mark{}, errors.New("the mark is damaged")
	}
	return mark{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}, nil
}

// set records that a segment contains an entry.
func (r *highWater) set(m mark) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var b [markSize]byte
	binary.LittleEndian.PutUint64(b[:], m.segment)
	binary.LittleEndian.PutUint64(b[8:], m.index)
	binary.LittleEndian.PutUint32(b[16:], checksum.Sum(b[:16]))
	if _, err := r.file.WriteAt(b[:], 0); err != nil {
		return fmt.Errorf("write %s: %w", r.file.Name(), err)
	}
	r.mark = m
	return nil
}

// Close syncs and closes the file.
func (r *highWater) Close() error { return errors.Join(r.file.Sync(), r.file.Close()) }
