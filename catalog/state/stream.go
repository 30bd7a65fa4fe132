package state

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"

	"muster/catalog"
	"muster/catalog/pkg/notify"
)

// streamChunkBytes is the approximate size of a RowStream's chunks.
const streamChunkBytes = 256 << 10

// RowStream is the output of [Snapshot.PersistDiscovery]. Followers that start at about the same time share one. After
// a restore, all of them do.
type RowStream struct {
	// Index is the raft index of the rows. [ChangeLog.Since] continues from it.
	Index uint64

	mu      sync.Mutex
	chunks  []Chunk
	ended   bool
	err     error
	readers int
	more    notify.Notifier // fires after each chunk and at the end

	positions lazyPositions
}

// errNoReaders stops a stream that all readers have closed.
var errNoReaders = errors.New("all readers have closed the stream")

// Rows returns the rows that a new follower starts with. A shared stream may be slightly older than the state, but the
// changes after it stay available for a while. The caller must call Close.
func (c *ChangeLog) Rows() *RowStream { return c.RowsForLevel(catalog.Level) }

// share joins the level's latest stream or starts a new one. The caller holds the lock.
func (c *ChangeLog) share(level int) *RowStream {
	if r := c.rows[level]; r != nil && c.retains(r.Index) && r.join() {
		return r
	}
	r := &RowStream{Index: c.head.Index, readers: 1}
	c.rows[level] = r
	go r.encode(c.head, level)
	return r
}

// retains reports whether the changes after index will be kept for a while.
func (c *ChangeLog) retains(index uint64) bool {
	newer := 0
	for _, s := range slices.Backward(c.changes) {
		if s.Index <= index || newer > c.maxChanges/2 {
			break
		}
		newer++
	}
	return index >= c.floor && newer <= c.maxChanges/2
}

// join adds a reader, unless the stream has failed or its last reader has left.
func (r *RowStream) join() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readers == 0 || r.err != nil {
		return false
	}
	r.readers++
	return true
}

// Close releases the stream. The last reader frees its memory.
func (r *RowStream) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readers--; r.readers == 0 {
		r.chunks, r.err = nil, errNoReaders
	}
}

// Copy writes all rows to w as they are encoded. w must not modify the bytes.
func (r *RowStream) Copy(w io.Writer) error {
	return r.Each(func(p Chunk) error {
		_, err := w.Write(p.Data)
		return err
	})
}

// Each calls do with every chunk as it is encoded.
func (r *RowStream) Each(do func(Chunk) error) error {
	for i := 0; ; {
		r.mu.Lock()
		chunks, ended, err, more := r.chunks[i:], r.ended, r.err, r.more.Changed()
		r.mu.Unlock()
		if err != nil {
			return err
		}
		for _, p := range chunks {
			if err := do(p); err != nil {
				return err
			}
		}
		if i += len(chunks); len(chunks) > 0 {
			continue
		}
		if ended {
			return nil
		}
		<-more
	}
}

// encode produces the chunks. It never waits for a reader.
func (r *RowStream) encode(of *Snapshot, level int) {
	m := &chunkJoiner{to: r}
	err := of.chunks(level, m.add)
	if err == nil {
		err = m.flush()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	if r.err == nil {
		r.err = err
	}
	r.more.Notify()
}

// chunkJoiner joins small chunks into larger ones.
type chunkJoiner struct {
	to    *RowStream
	chunk Chunk
	large bool // the stream has more than one chunk
}

func (m *chunkJoiner) add(p Chunk) error {
	if m.large && m.chunk.Data == nil {
		m.chunk.Data = make([]byte, 0, streamChunkBytes+len(p.Data))
	}
	if len(m.chunk.Data) == 0 {
		m.chunk.Head = p.Head
	}
	m.chunk.Data, m.chunk.Rows, m.chunk.Ranges = append(m.chunk.Data, p.Data...), append(m.chunk.Rows, p.Rows...), append(m.chunk.Ranges, p.Ranges...)
	if len(m.chunk.Data) < streamChunkBytes {
		return nil
	}
	return m.flush()
}

func (m *chunkJoiner) flush() error {
	r := m.to
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return r.err
	}
	r.chunks, m.chunk = append(r.chunks, m.chunk), Chunk{}
	m.large = true
	r.more.Notify()
	return nil
}

// Checksums let two agents find their differing rows without sending them. There is one for each row and one for each
// range of rows. A row's own checksum decides whether it ends a range, so adding, changing or removing a row affects
// only one or two ranges.

// Chunk is a part of the output of [Snapshot.PersistDiscovery].
type Chunk struct {
	Data   []byte
	Head   int // length of the stream's header; only the first chunk has it
	Rows   []RowSum
	Ranges []RangeSum // the ranges that end in this chunk
}

// RowSum is the checksum of one row.
type RowSum struct {
	Size uint32 // bytes
	Sum  uint64
}

// RangeSum is the checksum of consecutive rows.
type RangeSum struct {
	Rows uint16
	Sum  uint64
}

const (
	rangeRows    = 64 // average rows in a range
	maxRangeRows = 16 * rangeRows
)

// Chunks calls do with the output of PersistDiscovery, until do returns an error. A chunk is valid only during the
// call.
func (s *Snapshot) Chunks(do func(Chunk) error) error { return s.chunks(catalog.Level, do) }

func (s *Snapshot) chunks(level int, do func(Chunk) error) error {
	return s.persistDiscovery(&chunkSummer{do: do}, level)
}

// chunkSummer adds row and range checksums to a persister's output.
type chunkSummer struct {
	do    func(Chunk) error
	chunk Chunk
	open  []byte // checksums of the rows in the open range
}

func (s *chunkSummer) row(record []byte) {
	all := sha256.Sum256(record)
	sum := binary.BigEndian.Uint64(all[:])
	s.chunk.Rows = append(s.chunk.Rows, RowSum{uint32(len(record)), sum})
	s.open = append(s.open, all[:8]...)
	if sum%rangeRows == 0 || len(s.open) == 8*maxRangeRows {
		s.end()
	}
}

// end closes the open range.
func (s *chunkSummer) end() {
	if len(s.open) > 0 {
		sum := sha256.Sum256(s.open)
		s.chunk.Ranges = append(s.chunk.Ranges, RangeSum{uint16(len(s.open) / 8), binary.BigEndian.Uint64(sum[:])})
		s.open = s.open[:0]
	}
}

// Write passes on the data together with the checksums of its rows.
func (s *chunkSummer) Write(data []byte) (int, error) {
	s.chunk.Data = data
	err := s.do(s.chunk)
	s.chunk = Chunk{Rows: s.chunk.Rows[:0], Ranges: s.chunk.Ranges[:0]}
	return len(data), err
}

// RowPositions maps checksums to row numbers in a stream.
type RowPositions struct {
	Count  int
	Rows   map[uint64]uint32
	Ranges map[uint64]uint32 // the number of each range's first row
}

// lazyPositions holds RowPositions that are computed on first use.
type lazyPositions struct {
	once sync.Once
	all  RowPositions
	err  error
}

// Positions returns the positions of all rows. It waits until the stream is complete.
func (r *RowStream) Positions() (*RowPositions, error) {
	r.positions.once.Do(func() {
		var all []Chunk
		p := &r.positions.all
		r.positions.err = r.Each(func(chunk Chunk) error {
			all = append(all, chunk)
			p.Count += len(chunk.Rows)
			return nil
		})
		p.Rows, p.Ranges = make(map[uint64]uint32, p.Count), make(map[uint64]uint32, p.Count/rangeRows)
		row, first := uint32(0), uint32(0)
		for _, chunk := range all {
			for _, one := range chunk.Rows {
				p.Rows[one.Sum] = row
				row++
			}
			for _, one := range chunk.Ranges {
				p.Ranges[one.Sum] = first
				first += uint32(one.Rows)
			}
		}
	})
	return &r.positions.all, r.positions.err
}
