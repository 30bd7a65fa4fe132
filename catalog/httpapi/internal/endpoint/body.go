package endpoint

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"time"

	"muster/catalog"
	"muster/catalog/admission"
)

// smallStreamBytes is the largest HTTP/2 body that needs no room at a gate. It is less than smallBytes, because one
// connection carries hundreds of requests, but it still fits a heartbeat with its output.
const smallStreamBytes = 8 << 10

var errBodyTooLarge = catalog.Errorf(catalog.TooLarge, "request body is too large, the limit is %d bytes", MaxBodyBytes)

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

	gate := &r.d.Admission.Bodies
	if err := r.enter(gate, r.expectedBytes(), r.d.holdTimeout()); err != nil {
		return nil, err
	}

	_ = r.control.SetReadDeadline(time.Now().Add(BodyTimeout))
	return r.readRest(gate, start, in)
}

// readThenWait reads an HTTP/2 body. A stream that is not read would use up the window of its connection, and block the
// streams that have room. So a large body is either read or refused at once, and only then waits for its turn.
func (r *Request) readThenWait(in io.Reader) ([]byte, error) {
	start, err := io.ReadAll(io.LimitReader(in, smallStreamBytes+1))
	if err != nil || len(start) <= smallStreamBytes {
		return start, bodyError(err)
	}

	gate := &r.d.Admission.ReadAhead
	if err := r.enter(gate, r.expectedBytes(), 0); err != nil {
		return nil, err
	}

	body, err := r.readRest(gate, start, in)
	if err != nil || len(body) <= smallBytes {
		return body, err
	}
	return body, r.enter(&r.d.Admission.Bodies, len(body), r.d.holdTimeout())
}

// expectedBytes returns the most that the body can have.
func (r *Request) expectedBytes() int {
	if r.ContentLength < 0 {
		return MaxBodyBytes
	}
	return int(r.ContentLength)
}

// readRest completes a body that has room at a gate.
func (r *Request) readRest(gate *admission.Gate, start []byte, in io.Reader) ([]byte, error) {
	size := r.expectedBytes()
	rest := gate.Receive(in, size, BodyTimeout, func() { _ = r.control.SetReadDeadline(time.Now()) })
	defer rest.Stop()

	all := bytes.NewBuffer(start)
	all.Grow(size - len(start) + bytes.MinRead)
	_, err := all.ReadFrom(rest)
	return all.Bytes(), bodyError(err)
}

// bodyError returns the client's error for a failed read of the body. err may be nil.
func bodyError(err error) error {
	if err == nil || admission.IsRefusal(err) {
		return err
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return errBodyTooLarge
	}
	return catalog.Errorf(catalog.Invalid, "the request body did not arrive whole: %w", err)
}
