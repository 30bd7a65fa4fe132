package archive

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
)

// Write writes a snapshot as an archive and returns its Meta. It streams the rows twice: tar needs the size first, so
// the first pass only counts and hashes them.
func Write(w io.Writer, s *state.Snapshot, about About) (Meta, error) {
	first := newHashingWriter(io.Discard)
	if err := s.Persist(first); err != nil {
		return Meta{}, fmt.Errorf("write snapshot: %w", err)
	}
	about.Created, about.Current = about.Created.UTC(), about.Current.UTC()
	m := Meta{Format: Format, Version: Version, Index: s.Index, About: about, Counts: s.Counts(), StateBytes: first.bytes}
	if err := write(w, s, m, first); err != nil {
		return Meta{}, fmt.Errorf("write snapshot: %w", err)
	}
	return m, nil
}

func write(w io.Writer, s *state.Snapshot, m Meta, first *hashingWriter) error {
	if m.StateBytes > MaxStateBytes {
		return fmt.Errorf("the state has %d bytes, the limit is %d", m.StateBytes, int64(MaxStateBytes))
	}
	meta, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	meta = append(meta, '\n')
	out := bufio.NewWriterSize(w, 64<<10) // gzip makes many small writes
	// Catalogs are repetitive, so higher levels cost CPU time and save little.
	z, err := gzip.NewWriterLevel(out, gzip.BestSpeed)
	if err != nil {
		return err
	}
	t := tar.NewWriter(z)
	if err := member(t, metaName, m, meta); err != nil {
		return err
	}
	if err := t.WriteHeader(header(stateName, m, m.StateBytes)); err != nil {
		return err
	}
	second := newHashingWriter(t)
	if err := s.Persist(second); err != nil {
		return err
	}
	if second.text() != first.text() {
		return errors.New("the state was not the same when it was read twice")
	}
	if err := member(t, sumsName, m, sums(meta, second.text())); err != nil {
		return err
	}
	for _, finish := range []func() error{t.Close, z.Close, out.Flush} {
		if err := finish(); err != nil {
			return err
		}
	}
	return nil
}

func header(name string, m Meta, size int64) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600, ModTime: m.Created, Format: tar.FormatUSTAR}
}

func member(t *tar.Writer, name string, m Meta, content []byte) error {
	if err := t.WriteHeader(header(name, m, int64(len(content)))); err != nil {
		return err
	}
	_, err := t.Write(content)
	return err
}

// sums returns the content of SHA256SUMS.
func sums(meta []byte, state string) []byte {
	return fmt.Appendf(nil, "%x  %s\n%s  %s\n", sha256.Sum256(meta), metaName, state, stateName)
}

// hashingWriter counts and hashes what passes through it.
type hashingWriter struct {
	w     io.Writer
	sum   hash.Hash
	bytes int64
}

func newHashingWriter(w io.Writer) *hashingWriter { return &hashingWriter{w: w, sum: sha256.New()} }

// Write implements io.Writer.
func (t *hashingWriter) Write(b []byte) (int, error) {
	n, err := t.w.Write(b)
	t.sum.Write(b[:n])
	t.bytes += int64(n)
	return n, err
}

// text returns the hash in hex.
func (t *hashingWriter) text() string { return fmt.Sprintf("%x", t.sum.Sum(nil)) }

// Save writes the archive from r to a file that only its owner can read. The file changes only if the archive verifies.
// If the file holds a snapshot that the new one would lose data from, Save keeps that under another name and returns
// it.
func Save(path string, r io.Reader) (m Meta, kept *Kept, err error) {
	err = atomicfile.ReplaceBy(path, func(w io.Writer) error {
		var fresh extent
		file := &watchedWriter{w: w}
		m, fresh, err = readExtent(io.TeeReader(r, file))
		if file.err != nil { // the verification has taken it for a fault of the snapshot
			return fmt.Errorf("cannot save %s: %w", path, file.err)
		}
		if err != nil {
			return err
		}

		kept, err = preserveOld(path, fresh)
		return err
	})
	if err != nil {
		return Meta{}, nil, err
	}
	return m, kept, nil
}

// watchedWriter remembers that a write has failed.
type watchedWriter struct {
	w   io.Writer
	err error
}

// Write implements io.Writer.
func (w *watchedWriter) Write(b []byte) (int, error) {
	n, err := w.w.Write(b)
	if err != nil {
		w.err = err
	}
	return n, err
}

// Kept is a snapshot that Save did not replace.
type Kept struct {
	Meta
	Path string
}

// preserveOld links the existing snapshot under another name if replacing it would lose data.
func preserveOld(path string, fresh extent) (*Kept, error) {
	old, err := metaOf(path)
	if err != nil || !fresh.losesDataOf(old, path) {
		return nil, nil // no snapshot is there, or the new one supersedes it
	}
	k := &Kept{old, path + "." + old.Created.Format(nameTimeLayout)}
	err = os.Link(path, k.Path)
	if errors.Is(err, fs.ErrExist) {
		if there, failed := metaOf(k.Path); failed == nil && there == old {
			return k, nil // already preserved
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s holds a snapshot to index %d, and the new one ends at %d; save it under another name: %w", path, old.Index, fresh.index, err)
	}
	return k, nil
}

// metaOf reads the Meta of a snapshot file.
func metaOf(path string) (Meta, error) {
	f, err := os.Open(path)
	if err != nil {
		return Meta{}, err
	}
	defer f.Close()
	m, _, err := Open(f)
	return m, err
}
