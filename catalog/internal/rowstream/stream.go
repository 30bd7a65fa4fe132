// Package rowstream shares one encoding of the catalog's rows, with their checksums, among the followers that load it.
package rowstream

import (
	"errors"
	"io"
	"sync"

	"muster/catalog/pkg/notify"
)

// streamChunkBytes is the approximate size of a Stream's chunks.
const streamChunkBytes = 256 << 10

// Stream holds the encoded rows of one snapshot. Followers that start at about the same time share one. After
// a restore, all of them do.
type Stream struct {
	// Index is the raft index of the rows. The change log continues from it.
	Index uint64

	mu      sync.Mutex
	chunks  []Chunk
	ended   bool
	err     error
	readers int
	more    notify.Notifier // fires after each chunk and at the end

	positions lazyPositions
}

// ErrNoReaders stops a stream that all readers have closed.
var ErrNoReaders = errors.New("all readers have closed the stream")

// Start runs produce in the background, and returns the stream of its chunks. The caller is the first reader, and must
// call Close.
func Start(index uint64, produce func(add func(Chunk) error) error) *Stream {
	r := &Stream{Index: index, readers: 1}
	go r.encode(produce)
	return r
}

// Join adds a reader, unless the stream has failed or its last reader has left.
func (r *Stream) Join() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readers == 0 || r.err != nil {
		return false
	}
	r.readers++
	return true
}

// Close releases the stream. The last reader frees its memory.
func (r *Stream) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readers--; r.readers == 0 {
		r.chunks, r.err = nil, ErrNoReaders
	}
}

// Copy writes all rows to w as they are encoded. w must not modify the bytes.
func (r *Stream) Copy(w io.Writer) error {
	return r.Each(func(p Chunk) error {
		_, err := w.Write(p.Data)
		return err
	})
}

// Each calls do with every chunk as it is encoded.
func (r *Stream) Each(do func(Chunk) error) error {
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
func (r *Stream) encode(produce func(add func(Chunk) error) error) {
	m := &chunkJoiner{to: r}
	err := produce(m.add)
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
	to    *Stream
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
