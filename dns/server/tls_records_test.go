package server

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"
)

// FuzzTLSRecords sends a stream in pieces, which must arrive unchanged. No read may cross a record boundary, and a
// nonblocking read may start only a complete record.
func FuzzTLSRecords(f *testing.F) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		f.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		f.Fatal(err)
	}
	defer client.Close()
	server, err := listener.AcceptTCP()
	if err != nil {
		f.Fatal(err)
	}
	defer server.Close()

	record := func(size int) []byte {
		return append(binary.BigEndian.AppendUint16([]byte{23, 3, 3}, uint16(size)), bytes.Repeat([]byte{7}, size)...)
	}
	f.Add(slices.Concat(record(30), record(0), record(2), record(9)[:3]), uint16(3), uint8(200))
	f.Add(slices.Concat(record(recordBuffer-7), record(40), record(2*recordBuffer)), uint16(6000), uint8(255))
	f.Add(slices.Concat(record(1), record(1), record(50)[:20]), uint16(100), uint8(0))
	f.Fuzz(func(t *testing.T, stream []byte, piece uint16, bufSize uint8) {
		if err := server.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		r, buf := &tlsRecords{stream: server}, make([]byte, int(bufSize)+1)
		var sent, read, recordEnd int
		for part := range slices.Chunk(stream, int(piece)%(2*recordBuffer)+1) {
			if _, err := client.Write(part); err != nil {
				t.Fatal(err)
			}
			for sent += len(part); read < min(recordEnd, sent) || read+recordHeader <= sent; {
				if read == recordEnd {
					recordEnd += recordHeader + int(binary.BigEndian.Uint16(stream[read+3:]))
					r.nonblocking = true
				}
				n, err := r.Read(buf)
				switch {
				case r.nonblocking && errors.Is(err, errWouldBlock):
					r.nonblocking = false
				case err != nil || n == 0 || read+n > recordEnd || !bytes.HasPrefix(stream[read:sent], buf[:n]):
					t.Fatalf("at %d of a record that ends at %d: read %x, %v", read, recordEnd, buf[:n], err)
				case r.nonblocking && recordEnd > sent:
					t.Fatalf("a hasty read began a record that ends at %d, and %d octets were sent", recordEnd, sent)
				}
				read += n
			}
		}
		if _, err := io.CopyN(io.Discard, server, int64(sent-read-(r.end-r.at))); err != nil { // the next input reuses the connection
			t.Fatal(err)
		}
	})
}
