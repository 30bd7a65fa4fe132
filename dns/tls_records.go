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
	// recordHead is the size of what stands before each TLS record (RFC 8446 section 5.1).
	recordHead = 5
	// recordBuffer holds what one read from the kernel may bring: records of some 40 queries.
	recordBuffer = 4096
)

// tlsRecords hands crypto/tls what a client sends, record by record. So one read from the kernel brings many
// of them, and it is known whether another one is there whole.
type tlsRecords struct {
	*net.TCPConn
	buf     []byte
	at, end int  // what is buffered
	left    int  // octets of the present record still to be handed over
	hasty   bool // fail rather than wait for a record

	// During the handshake: a place for each that may compute. It is given back while the client is waited for.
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
		if have >= recordHead {
			size := recordHead + int(binary.BigEndian.Uint16(r.buf[r.at+3:]))
			if r.hasty && have < size {
				return 0, errNotYet
			}
			r.left = size
			break
		}
		if r.hasty {
			return 0, errNotYet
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

// fill reads more from the kernel.
func (r *tlsRecords) fill() error {
	if r.buf == nil {
		r.buf = make([]byte, recordBuffer)
	}
	r.end = copy(r.buf, r.buf[r.at:r.end])
	r.at = 0
	if r.handshakes != nil {
		r.compute(false)
		defer r.compute(true)
	}
	n, err := r.TCPConn.Read(r.buf[r.end:])
	r.end += n
	if n > 0 {
		return nil // an error comes again
	}
	return err
}

// compute takes a place among the handshakes that compute, or gives it back.
func (r *tlsRecords) compute(on bool) {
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
