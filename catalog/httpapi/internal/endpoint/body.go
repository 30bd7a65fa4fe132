package endpoint

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"muster/catalog"
	"muster/catalog/admission"
)

// smallStreamBytes is the largest HTTP/2 body that needs no room at a gate. It is less than smallBytes, because one
// connection carries hundreds of requests, but it still fits a heartbeat with its output.
const smallStreamBytes = 8 << 10

var (
	errBodyTooLarge = catalog.Errorf(catalog.TooLarge, "request body is too large, the limit is %d bytes", MaxBodyBytes)
	errBodyLate     = catalog.Errorf(catalog.Invalid, "the request body did not arrive whole within %v", BodyTimeout)
)

// readBody reads the whole body and clears the read deadline. net/http notices a disconnected client only after the
// body has been read. A large body waits for room.
func (r *Request) readBody(w http.ResponseWriter) ([]byte, error) {
	if r.ContentLength == 0 {
		return nil, nil
	}
	if r.ContentLength > MaxBodyBytes {
		return nil, errBodyTooLarge
	}

	in := http.MaxBytesReader(w, r.Request.Body, MaxBodyBytes)
	var body []byte
	var err error
	switch {
	case r.isRead(): // no handler looks at it, and a blocking query would keep its room for minutes
		body = []byte{}
		err = discard(in)
	case r.ProtoMajor > 1:
		body, err = r.readThenWait(in)
	default:
		body, err = r.waitThenRead(in)
	}
	if err != nil {
		return nil, err
	}

	_ = r.control.SetReadDeadline(time.Time{})
	return body, nil
}

func discard(in io.Reader) error {
	_, err := io.Copy(io.Discard, in)
	return bodyError(err)
}

// waitThenRead reads an HTTP/1 body. The rest of a large one stays in the socket until there is room.
func (r *Request) waitThenRead(in io.Reader) ([]byte, error) {
	start, err := io.ReadAll(io.LimitReader(in, smallBytes+1))
	if err != nil || len(start) <= smallBytes {
		return start, bodyError(err)
	}

	room, err := r.reserve(&r.d.Admission.Bodies, r.expectedBytes(), r.d.holdTimeout())
	if err != nil {
		return nil, err
	}

	_ = r.control.SetReadDeadline(time.Now().Add(BodyTimeout))
	rest := r.receive(room, in)
	defer rest.Stop()

	if r.ContentLength > 0 {
		return readAnnounced(start, rest, r.expectedBytes())
	}

	body, err := readInPieces(start, rest, func(int) error { return nil })
	room.Shrink(len(body))
	return body, err
}

// readThenWait reads an HTTP/2 body. A stream that is not read would use up the window of its connection, and block the
// streams that have room. So a large body is either read or refused at once, and only then waits for its turn.
func (r *Request) readThenWait(in io.Reader) ([]byte, error) {
	start, err := io.ReadAll(io.LimitReader(in, smallStreamBytes+1))
	if err != nil || len(start) <= smallStreamBytes {
		return start, bodyError(err)
	}

	body, err := r.readAhead(start, in)
	if err != nil || len(body) <= smallBytes {
		return body, err
	}
	return body, r.enter(&r.d.Admission.Bodies, len(body), r.d.holdTimeout())
}

// readAhead completes an HTTP/2 body. A body without a length takes its room as it arrives. Such bodies cannot block
// each other, because one that finds no more room is refused at once.
func (r *Request) readAhead(start []byte, in io.Reader) ([]byte, error) {
	gate := &r.d.Admission.ReadAhead
	room, err := r.reserve(gate, max(int(r.ContentLength), len(start)), 0)
	if err != nil {
		return nil, err
	}

	rest := r.receive(room, in)
	defer rest.Stop()

	if r.ContentLength > 0 {
		return readAnnounced(start, rest, r.expectedBytes())
	}
	return readInPieces(start, rest, func(size int) error { return r.enter(gate, size, 0) })
}

// expectedBytes returns the most that the body can have.
func (r *Request) expectedBytes() int {
	if r.ContentLength < 0 {
		return MaxBodyBytes
	}
	return int(r.ContentLength)
}

// receive returns the rest of a body that has room at a gate. The caller must stop the arrival.
func (r *Request) receive(room *admission.Room, in io.Reader) *admission.Arrival {
	abort := func() { _ = r.control.SetReadDeadline(time.Now()) }
	return room.Receive(in, r.expectedBytes(), BodyTimeout, abort)
}

// readAnnounced completes a body whose size is known.
func readAnnounced(start []byte, rest io.Reader, size int) ([]byte, error) {
	all := bytes.NewBuffer(start)
	all.Grow(size - len(start) + bytes.MinRead)
	_, err := all.ReadFrom(rest)
	return all.Bytes(), bodyError(err)
}

// readInPieces completes a body of unknown size, and allocates memory only for what arrives. It calls admit with the
// size of each piece.
func readInPieces(start []byte, rest io.Reader, admit func(size int) error) ([]byte, error) {
	pieces := [][]byte{start}
	for {
		piece, err := io.ReadAll(io.LimitReader(rest, smallStreamBytes))
		if err != nil {
			return nil, bodyError(err)
		}
		if len(piece) == 0 {
			return bytes.Join(pieces, nil), nil
		}

		if err := admit(len(piece)); err != nil {
			return nil, err
		}
		pieces = append(pieces, piece)
	}
}

// bodyError returns the client's error for a failed read of the body. err may be nil.
func bodyError(err error) error {
	if err == nil || admission.IsRefusal(err) {
		return err
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return errBodyTooLarge
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errBodyLate
	}
	return catalog.Errorf(catalog.Invalid, "the request body did not arrive whole: %w", err)
}

// mayEndRead reports whether this agent may have interrupted the read of a body to return an error. net/http then ends
// the request's context, although the client is still waiting for a response.
func mayEndRead(err error) bool { return admission.IsRefusal(err) || errors.Is(err, errBodyLate) }
