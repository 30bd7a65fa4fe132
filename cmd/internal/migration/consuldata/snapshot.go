// Package consuldata reads the files that Consul writes: snapshots of a cluster, and the data directory of an agent. It
// never modifies them.
package consuldata

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// A snapshot is a gzipped tar of three files.
const (
	metaName  = "meta.json"
	stateName = "state.bin"
	sumsName  = "SHA256SUMS"

	maxTextBytes  = 1 << 20
	maxStateBytes = 16 << 30
)

// ReadSnapshot reads the output of `consul snapshot save`. It returns rows only if the whole file is intact.
func ReadSnapshot(r io.Reader) (*Snapshot, error) {
	unzipped, err := gzip.NewReader(r)
	if err != nil {
		return nil, fmt.Errorf("this is not a snapshot of Consul: %w", unexpectedEOF(err))
	}
	files := tar.NewReader(unzipped)
	meta, err := readText(files, metaName)
	if err != nil {
		return nil, damaged(err)
	}
	var about struct {
		Version int // of raft's snapshot format
		ID      string
	}
	if json.Unmarshal(meta, &about) != nil || about.Version != 1 || about.ID == "" {
		return nil, errors.New("this is not a snapshot of Consul; restore those of muster with `muster snapshot restore`")
	}
	if err := next(files, stateName, maxStateBytes); err != nil {
		return nil, damaged(err)
	}
	hash := sha256.New()
	state := bufio.NewReaderSize(io.TeeReader(files, hash), 64<<10)
	snap, formatErr := readState(state)
	// The checksums come first, because damage explains a row that cannot be read.
	if _, err := io.Copy(io.Discard, state); err != nil {
		return nil, damaged(fmt.Errorf("%s: %w", stateName, err))
	}
	metaSum := sha256.Sum256(meta)
	if err := verify(files, map[string][]byte{metaName: metaSum[:], stateName: hash.Sum(nil)}); err != nil {
		return nil, damaged(err)
	}
	if _, err := io.CopyN(io.Discard, unzipped, maxTextBytes); err != nil && err != io.EOF { // gzip verifies its own checksum at the end
		return nil, damaged(err)
	}
	if formatErr != nil {
		return nil, fmt.Errorf("%s has an unknown format: %w", stateName, formatErr)
	}
	return snap, nil
}

func damaged(err error) error { return fmt.Errorf("the snapshot is damaged: %w", err) }

func unexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// next advances to the next file, which must have the given name.
func next(files *tar.Reader, name string, limit int64) error {
	switch h, err := files.Next(); {
	case err != nil:
		return fmt.Errorf("%s: %w", name, unexpectedEOF(err))
	case h.Name != name:
		return fmt.Errorf("it has %.60q in place of %s", h.Name, name)
	case h.Size > limit:
		return fmt.Errorf("%s has %d bytes, the limit is %d", name, h.Size, limit)
	}
	return nil
}

func readText(files *tar.Reader, name string) ([]byte, error) {
	if err := next(files, name, maxTextBytes); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(files)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// verify compares the sums of the files, by name, with the list in the archive. Its lines are in random order.
func verify(files *tar.Reader, sums map[string][]byte) error {
	list, err := readText(files, sumsName)
	if err != nil {
		return err
	}
	for name, sum := range sums {
		if !strings.Contains(string(list), fmt.Sprintf("%x  %s\n", sum, name)) {
			return fmt.Errorf("the checksum of %s does not match", name)
		}
	}
	return nil
}

// readState reads a msgpack header, and then one type byte and one msgpack value for each row.
func readState(r *bufio.Reader) (*Snapshot, error) {
	var h codec.MsgpackHandle
	h.TypeInfos = codec.NewTypeInfos([]string{"codec"}) // keys are field names, whatever the JSON tags say
	dec := codec.NewDecoder(r, &h)
	var header struct{ LastIndex *uint64 }
	if err := dec.Decode(&header); err != nil || header.LastIndex == nil {
		return nil, errors.New("its header has no index")
	}
	snap := &Snapshot{Index: *header.LastIndex, Sessions: map[string]Session{}, Others: map[string]int{}, nodes: map[nodeKey]*Node{}}
	for n := 1; ; n++ {
		kind, err := r.ReadByte()
		if err == io.EOF {
			return snap, nil
		}
		if err == nil {
			err = snap.readRow(kind, dec)
		}
		if err != nil {
			return nil, fmt.Errorf("row %d, of type %d: %w", n, kind, unexpectedEOF(err))
		}
	}
}
