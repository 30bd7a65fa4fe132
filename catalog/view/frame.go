package view

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/checksum"
)

// magic starts a stream. Its last byte is the protocol version.
const magic = "muster-view\x00\x01"

// kind identifies a frame's content. The values must never change.
type kind byte

const (
	kindStatus        kind = 1
	kindSnapshotBegin kind = 2
	kindSnapshotChunk kind = 3
	kindSnapshotEnd   kind = 4
	kindChanges       kind = 5
	kindPart          kind = 6 // a leading part of a message that exceeds one frame

	// The next four are only for followers that can reply. Only kindSums goes from follower to source.
	kindQueued  kind = 7 // other followers are loading first
	kindCompare kind = 8 // the source asks for checksums
	kindPatch   kind = 9 // a part of a snapshot, as a diff against the follower's copy
	kindSums    kind = 10

	kindDigest kind = 11 // a digest followed by a status
)

const (
	headBytes       = 1 + 4 + 4 // kind, length, and a checksum of kind, length and payload
	maxFrameBytes   = 1 << 20   // of a payload
	maxMessageBytes = 16 << 20  // across frames
)

// errInvalid marks data that Serve never sends. The stream cannot continue.
var errInvalid = errors.New("invalid feed")

// appendHead appends a frame's header.
func appendHead(b []byte, k kind, payload []byte) []byte {
	at := len(b)
	b = binary.BigEndian.AppendUint32(append(b, byte(k)), uint32(len(payload)))
	sum := checksum.Sum(b[at:], payload)
	return binary.BigEndian.AppendUint32(b, sum)
}

// appendMessage appends a message as one or more frames.
func appendMessage(b []byte, k kind, payload []byte) []byte {
	for len(payload) > maxFrameBytes {
		b, payload = appendMessage(b, kindPart, payload[:maxFrameBytes]), payload[maxFrameBytes:]
	}
	return append(appendHead(b, k, payload), payload...)
}

// frames reads messages from a stream.
type frames struct {
	r   *bufio.Reader
	buf []byte
}

func newFrames(r io.Reader) *frames { return &frames{r: bufio.NewReaderSize(r, 64<<10)} }

// begin reads the magic.
func (f *frames) begin() error {
	var got [len(magic)]byte
	if _, err := io.ReadFull(f.r, got[:]); err != nil {
		return err
	}
	if string(got[:]) != magic {
		return fmt.Errorf("%w: it begins with %q, want %q", errInvalid, got[:], magic)
	}
	return nil
}

// next reads a message. Its payload is valid until the next call.
func (f *frames) next() (kind, []byte, error) {
	if f.buf = f.buf[:0]; cap(f.buf) > maxFrameBytes {
		f.buf = nil
	}
	for {
		k, err := f.frame()
		if err != nil {
			return 0, nil, err
		}
		if k != kindPart {
			return k, f.buf, nil
		}
	}
}

// frame appends a frame's payload to buf.
func (f *frames) frame() (kind, error) {
	var head [headBytes]byte
	if _, err := io.ReadFull(f.r, head[:]); err != nil {
		return 0, err
	}
	size := int(binary.BigEndian.Uint32(head[1:]))
	if size > maxFrameBytes || len(f.buf)+size > maxMessageBytes {
		return 0, fmt.Errorf("%w: a frame of %d bytes", errInvalid, size)
	}
	at := len(f.buf)
	if need := at + size; need > cap(f.buf) {
		f.buf = append(make([]byte, 0, need), f.buf...)
	}
	f.buf = f.buf[:at+size]
	if _, err := io.ReadFull(f.r, f.buf[at:]); err != nil {
		return 0, noEOF(err)
	}
	sum := checksum.Sum(head[:5], f.buf[at:])
	if sum != binary.BigEndian.Uint32(head[5:]) {
		return 0, fmt.Errorf("%w: checksum of a frame does not match", errInvalid)
	}
	return kind(head[0]), nil
}

// noEOF converts io.EOF to io.ErrUnexpectedEOF.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// PassReply copies a frame of a follower's reply.
func PassReply(to io.Writer, from *bufio.Reader) error {
	head, err := from.Peek(headBytes)
	if err != nil {
		return err
	}
	if k := kind(head[0]); k != kindSums && k != kindPart {
		return fmt.Errorf("%w: a reply of kind %d", errInvalid, k)
	}
	_, err = io.CopyN(to, from, headBytes+int64(binary.BigEndian.Uint32(head[1:])))
	return err
}

const (
	// writeTimeout is how long a follower may stop reading before it is disconnected.
	writeTimeout = 10 * time.Second
	// keptBytes bounds the buffers of an idle feed, because there may be thousands.
	keptBytes = 16 << 10
)

// sender writes messages to a follower that may have stopped reading.
type sender struct {
	ctx   context.Context
	w     io.Writer
	flush func() error
	limit func(time.Time) error // sets the write deadline
	buf   []byte

	mu  sync.Mutex
	cut bool // writing has ended; the deadline stays in the past
}

func newSender(ctx context.Context, w io.Writer) *sender {
	s := &sender{ctx: ctx, w: w, flush: func() error { return nil }, limit: func(time.Time) error { return nil }}
	if rw, ok := w.(http.ResponseWriter); ok {
		c := http.NewResponseController(rw)
		s.flush, s.limit = c.Flush, c.SetWriteDeadline
		return s
	}
	if f, ok := w.(http.Flusher); ok {
		s.flush = func() error { f.Flush(); return nil }
	}
	if d, ok := w.(interface{ SetWriteDeadline(time.Time) error }); ok {
		s.limit = d.SetWriteDeadline
	}
	return s
}

// cutWithContext interrupts a blocked write when the context ends. Call release after the last write; w is not touched
// afterwards.
func (s *sender) cutWithContext() (release func()) {
	done := make(chan struct{})
	stop := context.AfterFunc(s.ctx, func() {
		defer close(done)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cut = true
		_ = s.limit(time.Unix(1, 0)) // a writer without deadlines cannot be interrupted
	})
	return func() {
		if !stop() {
			<-done
		}
	}
}

// arm sets the deadline for the next write.
func (s *sender) arm() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cut {
		return s.ctx.Err()
	}
	if err := s.limit(time.Now().Add(writeTimeout)); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("feed: set write deadline: %w", err)
	}
	return nil
}

// write writes with a deadline.
func (s *sender) write(b []byte) error {
	if err := s.arm(); err != nil {
		return err
	}
	began := time.Now()
	_, err := s.w.Write(b)
	return failure("write", began, err)
}

// failure wraps a write error. It detects a timeout by the elapsed time, because each kind of connection reports it
// differently.
func failure(what string, began time.Time, err error) error {
	switch {
	case err == nil:
		return nil
	case time.Since(began) >= writeTimeout:
		return fmt.Errorf("%w: feed: %s: %w", ErrUnread, what, err)
	}
	return fmt.Errorf("feed: %s: %w", what, err)
}

// begin writes the magic, which is flushed with the first message.
func (s *sender) begin() error { return s.write([]byte(magic)) }

// send writes a message and flushes. A small one takes a single write, so that it fits one packet.
func (s *sender) send(k kind, payload []byte) error {
	frames := appendMessage(s.buf[:0], k, payload)
	if cap(frames) <= keptBytes {
		s.buf = frames
	}
	return s.sendFrames(frames)
}

// sendFrames writes encoded frames and flushes. A slow follower gets a new deadline for each MiB.
func (s *sender) sendFrames(frames []byte) error {
	for part := range slices.Chunk(frames, maxFrameBytes) {
		if err := s.write(part); err != nil {
			return err
		}
	}
	began := time.Now()
	if err := s.flush(); !errors.Is(err, errors.ErrUnsupported) {
		return failure("flush", began, err)
	}
	return nil
}
