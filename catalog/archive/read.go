package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"muster/catalog/state"
)

// Verify reads a whole archive and decodes its state. A nil error means that the state can be restored and matches the
// Meta. If visit is not nil, it sees every row, even in an archive that fails later.
func Verify(r io.Reader, visit func(state.Row)) (Meta, error) {
	m, _, err := verifyWithLevel(r, visit)
	return m, err
}

// verifyWithLevel is [Verify], and also returns the level of the state.
func verifyWithLevel(r io.Reader, visit func(state.Row)) (Meta, int, error) {
	m, st, err := Open(r)
	if err != nil {
		return Meta{}, 0, err
	}

	level, err := verifyState(m, st, visit)
	if err != nil {
		return Meta{}, 0, err
	}
	return m, level, nil
}

// verifyForSaving is [Verify], but accepts the rows of a later release if the archive's checksums match. So backups
// continue on hosts that are upgraded after the servers.
func verifyForSaving(r io.Reader, visit func(state.Row)) (Meta, error) {
	m, st, err := Open(r)
	if err != nil {
		return Meta{}, err
	}
	if _, err := verifyState(m, st, visit); !errors.Is(err, state.ErrUnknownKind) {
		return m, err
	}
	if _, err := io.Copy(io.Discard, st); err != nil {
		return Meta{}, fmt.Errorf("read snapshot: %w", err)
	}
	return m, nil
}

// verifyState decodes an archive's state, and compares it with the Meta.
func verifyState(m Meta, st io.Reader, visit func(state.Row)) (level int, err error) {
	content, err := state.Inspect(st, visit)
	switch {
	case err != nil:
		return 0, fmt.Errorf("read snapshot: %w", err)
	case content.Index != m.Index:
		return 0, fmt.Errorf("read snapshot: %s says index %d, the state is at %d", metaName, m.Index, content.Index)
	case content.Counts != m.Counts:
		return 0, fmt.Errorf("read snapshot: %s counts %+v, the state holds %+v", metaName, m.Counts, content.Counts)
	}
	return content.Level, nil
}

// Open returns an archive's Meta and a reader of its state. The reader returns io.EOF only after the checksums and the
// end of the archive are verified. Until then its data may be damaged.
func Open(r io.Reader) (Meta, io.Reader, error) {
	a, err := open(r)
	if err != nil {
		return Meta{}, nil, fmt.Errorf("read snapshot: %w", err)
	}
	return a.meta, a, nil
}

// stateReader reads the state from an open archive.
type stateReader struct {
	file     *bufio.Reader
	unzipped *gzip.Reader
	tar      *tar.Reader
	meta     Meta
	metaText []byte
	state    *hashingWriter
	err      error // returned by all further reads
}

func open(r io.Reader) (a *stateReader, err error) {
	a = &stateReader{file: bufio.NewReaderSize(r, 64<<10), state: newHashingWriter(io.Discard)}
	if a.unzipped, err = gzip.NewReader(a.file); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, fmt.Errorf("this is not a snapshot, or it is damaged: %w", err)
	}
	a.unzipped.Multistream(false) // a second gzip member is not part of the archive
	a.tar = tar.NewReader(a.unzipped)
	if a.metaText, err = a.readMember(metaName, maxMetaBytes); err != nil {
		return nil, err
	}
	if a.meta, err = parseMeta(a.metaText); err != nil {
		return nil, err
	}
	size, err := a.next(stateName, MaxStateBytes)
	if err == nil && size != a.meta.StateBytes {
		err = fmt.Errorf("%s: %d bytes, %s says %d", stateName, size, metaName, a.meta.StateBytes)
	}
	return a, err
}

// next advances to the next member, which must be a regular file with the given name, and returns its size.
func (a *stateReader) next(name string, limit int64) (int64, error) {
	h, err := a.tar.Next()
	switch {
	case err == io.EOF:
		return 0, fmt.Errorf("%s is missing", name)
	case err != nil:
		return 0, fmt.Errorf("%s: %w", name, err)
	case h.Name != name:
		return 0, fmt.Errorf("found %.60q where %s was expected", h.Name, name)
	case h.Typeflag != tar.TypeReg || h.Format != tar.FormatUSTAR:
		return 0, fmt.Errorf("%s is not a plain file", name)
	case h.Size > limit:
		return 0, fmt.Errorf("%s: %d bytes, the limit is %d", name, h.Size, limit)
	}
	return h.Size, nil
}

// readMember reads the whole next member.
func (a *stateReader) readMember(name string, limit int64) ([]byte, error) {
	size, err := a.next(name, limit)
	if err != nil {
		return nil, err
	}
	content := make([]byte, size)
	if _, err := io.ReadFull(a.tar, content); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return content, nil
}

// Read implements io.Reader for the state.
func (a *stateReader) Read(b []byte) (int, error) {
	if a.err != nil {
		return 0, a.err
	}
	n, err := a.tar.Read(b)
	_, _ = a.state.Write(b[:n]) // only hashes
	switch {
	case err == io.EOF:
		if a.err = a.close(); a.err == nil {
			a.err = io.EOF
		}
	case err != nil:
		a.err = fmt.Errorf("%s: %w", stateName, err)
	}
	return n, a.err
}

// close verifies everything after the state.
func (a *stateReader) close() error {
	text, err := a.readMember(sumsName, maxSumsBytes)
	if err != nil {
		return err
	}
	if !bytes.Equal(text, sums(a.metaText, a.state.text())) {
		return errors.New("the checksums do not match, the snapshot is damaged")
	}
	if h, err := a.tar.Next(); err == nil {
		return fmt.Errorf("found %.60q where the archive should end", h.Name)
	} else if err != io.EOF {
		return fmt.Errorf("end of the archive: %w", err)
	}
	// gzip verifies its own checksum only when a read reaches the end.
	switch n, err := io.CopyN(io.Discard, a.unzipped, 1); {
	case n > 0:
		return errors.New("more data follows within the archive")
	case err != io.EOF:
		return fmt.Errorf("end of the archive: %w", err)
	}
	if _, err := a.file.Peek(1); err == nil {
		return errors.New("more data follows behind the archive")
	} else if err != io.EOF {
		return fmt.Errorf("end of the archive: %w", err)
	}
	return nil
}

// Inspection summarizes a snapshot's content.
type Inspection struct {
	Meta  Meta
	Level int    // of the state; see [catalog.Level]
	Kinds []Rows // all rows by kind, largest first
	Keys  []Rows // keys by their leading path elements, largest first
}

// Rows is the size of one group of rows.
type Rows struct {
	Name  string // a kind, or leading path elements of keys, which may be any bytes
	Count int
	Bytes int64 // uncompressed
}

// KeyGroups says how an Inspection groups keys.
type KeyGroups struct {
	Depth  int    // number of leading path elements that form a group; 0: omit keys
	Prefix string // only keys with this prefix
}

// Inspect verifies an archive and summarizes its content.
func Inspect(r io.Reader, groups KeyGroups) (Inspection, error) {
	kinds, keys := sizes{}, sizes{}
	m, level, err := verifyWithLevel(r, func(row state.Row) {
		kinds.add(row.Kind.String(), row.Bytes)
		if groups.Depth > 0 && row.Kind == state.RowKey && strings.HasPrefix(row.Key(), groups.Prefix) {
			keys.add(firstElements(row.Key(), groups.Depth), row.Bytes)
		}
	})
	if err != nil {
		return Inspection{}, err
	}
	return Inspection{Meta: m, Level: level, Kinds: kinds.list(), Keys: keys.list()}, nil
}

// sizes counts rows by group name.
type sizes map[string]*Rows

func (s sizes) add(name string, bytes int) {
	if s[name] == nil {
		s[name] = &Rows{Name: name}
	}
	s[name].Count++
	s[name].Bytes += int64(bytes)
}

func (s sizes) list() []Rows {
	list := make([]Rows, 0, len(s))
	for _, rows := range s {
		list = append(list, *rows)
	}
	slices.SortFunc(list, func(a, b Rows) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Name, b.Name)) })
	return list
}

// firstElements returns the first depth path elements of a key.
func firstElements(key string, depth int) string {
	at := 0
	for range depth {
		next := strings.IndexByte(key[at:], '/')
		if next < 0 {
			return key
		}
		at += next + 1
	}
	return key[:at-1]
}
