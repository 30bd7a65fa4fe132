package catalog

import (
	"errors"
	"io"
	"slices"
	"sync"

	"muster/catalog/pkg/notify"
)

// streamChunkBytes is the approximate size of a RowStream's chunks.
const rowsPiece = 256 << 10

// RowStream is the output of [Snapshot.PersistDiscovery]. Followers that start at about the same time share one. After
// a restore, all of them do.
type Rows struct {
	// Index is the raft index of the rows. [ChangeLog.Since] continues from it.
	Index uint64

	mu      sync.Mutex
	pieces  []Piece
	ended   bool
	err     error
	readers int
	more    notify.Notifier // fires after each chunk and at the end

	places places
}

// errNoReaders stops a stream that all readers have closed.
var errNobodyReads = errors.New("nobody reads the rows")

// Rows returns the rows that a new follower starts with. A shared stream may be slightly older than the state, but the
// changes after it stay available for a while. The caller must call Close.
func (c *Changes) Rows() *Rows { return c.RowsForLevel(Level) }

// share joins the level's latest stream or starts a new one. The caller holds the lock.
func (c *Changes) share(level int) *Rows {
	if r := c.rows[level]; r != nil && c.reaches(r.Index) && r.join() {
		return r
	}
	r := &Rows{Index: c.head.Index, readers: 1}
	c.rows[level] = r
	go r.make(c.head, level)
	return r
}

// retains reports whether the changes after index will be kept for a while.
func (c *Changes) reaches(index uint64) bool {
	newer := 0
	for _, s := range slices.Backward(c.steps) {
		if s.Index <= index || newer > c.maxSteps/2 {
			break
		}
		newer++
	}
	return index >= c.floor && newer <= c.maxSteps/2
}

// join adds a reader, unless the stream has failed or its last reader has left.
func (r *Rows) join() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readers == 0 || r.err != nil {
		return false
	}
	r.readers++
	return true
}

// Close releases the stream. The last reader frees its memory.
func (r *Rows) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readers--; r.readers == 0 {
		r.pieces, r.err = nil, errNobodyReads
	}
}

// Copy writes all rows to w as they are encoded. w must not modify the bytes.
func (r *Rows) Copy(w io.Writer) error {
	return r.Each(func(p Piece) error {
		_, err := w.Write(p.Data)
		return err
	})
}

// Each calls do with every chunk as it is encoded.
func (r *Rows) Each(do func(Piece) error) error {
	for i := 0; ; {
		r.mu.Lock()
		pieces, ended, err, more := r.pieces[i:], r.ended, r.err, r.more.Changed()
		r.mu.Unlock()
		if err != nil {
			return err
		}
		for _, p := range pieces {
			if err := do(p); err != nil {
				return err
			}
		}
		if i += len(pieces); len(pieces) > 0 {
			continue
		}
		if ended {
			return nil
		}
		<-more
	}
}

// encode produces the chunks. It never waits for a reader.
func (r *Rows) make(of *Snapshot, level int) {
	m := &pieceMaker{to: r}
	err := of.pieces(level, m.add)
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
type pieceMaker struct {
	to    *Rows
	piece Piece
	large bool // the stream has more than one chunk
}

func (m *pieceMaker) add(p Piece) error {
	if m.large && m.piece.Data == nil {
		m.piece.Data = make([]byte, 0, rowsPiece+len(p.Data))
	}
	if len(m.piece.Data) == 0 {
		m.piece.Head = p.Head
	}
	m.piece.Data, m.piece.Rows, m.piece.Ranges = append(m.piece.Data, p.Data...), append(m.piece.Rows, p.Rows...), append(m.piece.Ranges, p.Ranges...)
	if len(m.piece.Data) < rowsPiece {
		return nil
	}
	return m.flush()
}

func (m *pieceMaker) flush() error {
	r := m.to
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return r.err
	}
	r.pieces, m.piece = append(r.pieces, m.piece), Piece{}
	m.large = true
	r.more.Notify()
	return nil
}
