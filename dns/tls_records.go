package dns

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
)

const (
	// recordHeader is the size of a TLS record header (RFC 8446 section 5.1).
	recordHeader = 5
	// recordBuffer is the size of the read buffer. It holds the records of about 40 queries.
	recordBuffer = 4096
)

// tlsRecords passes a client's bytes to crypto/tls one record at a time. It buffers the rest, so it knows whether
// another complete record has arrived.
type tlsRecords struct {
	*net.TCPConn
	buf         []byte
	at, end     int  // bounds of the buffered data
	left        int  // bytes of the current record not yet returned
	nonblocking bool // return errWouldBlock instead of waiting for a record

	// handshakes is the server's semaphore, or nil after the handshake. The token is released while waiting for the
	// client.
	handshakes chan struct{}
	computing  bool

	https         *httpsConn  // nil for DNS over TLS
	writeTimedOut atomic.Bool // the client did not read in time; net/http does not report this
	once          sync.Once
	closed        chan struct{}
}

// Read implements net.Conn.
func (r *tlsRecords) Read(p []byte) (int, error) {
	for r.left == 0 {
		have := r.end - r.at
		if have >= recordHeader {
			size := recordHeader + int(binary.BigEndian.Uint16(r.buf[r.at+3:]))
			if r.nonblocking && have < size {
				return 0, errWouldBlock
			}
			r.left = size
			break
		}
		if r.nonblocking {
			return 0, errWouldBlock
		}
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	if r.at == r.end {
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.buf[r.at:min(r.end, r.at+r.left)])
	r.at += n
	r.left -= n
	return n, nil
}

// fill reads more from the socket.
func (r *tlsRecords) fill() error {
	if r.buf == nil {
		r.buf = make([]byte, recordBuffer)
	}
	r.end = copy(r.buf, r.buf[r.at:r.end])
	r.at = 0
	if r.handshakes != nil {
		r.setComputing(false)
		defer r.setComputing(true)
	}
	n, err := r.TCPConn.Read(r.buf[r.end:])
	r.end += n
	if n > 0 {
		return nil // an error recurs on the next read
	}
	return err
}

// setComputing acquires or releases a handshake token.
func (r *tlsRecords) setComputing(on bool) {
	if on == r.computing {
		return
	}
	if r.computing = on; on {
		r.handshakes <- struct{}{}
	} else {
		<-r.handshakes
	}
}

// Close implements net.Conn.
func (r *tlsRecords) Close() error {
	r.once.Do(func() { close(r.closed) })
	return r.TCPConn.Close()
}

// Write implements net.Conn.
func (r *tlsRecords) Write(p []byte) (int, error) {
	n, err := r.TCPConn.Write(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		r.writeTimedOut.Store(true)
	}
	return n, err
}
