// Package calls carries many short HTTP requests at once over one connection.
//
// A request and its response are one frame each, and frames that are ready together share one write. The HTTP/2 of
// net/http needs several writes and about ten goroutine switches for the same. There is no flow control, so large
// bodies and streams do not belong here.
//
// A frame has a kind (1 byte), the number of its call (8), the sizes of its head and body (4 each), the head and the
// body. Integers are big-endian. A head is a list of texts, each ended by a line feed: the method and the target, or
// the status, and then the name and the value of each header field.
package calls

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Protocol is the Upgrade token. Another format needs another token.
const Protocol = "muster-calls"

const (
	// MaxRequestBytes limits the head and body of a request, so that it holds up no other.
	MaxRequestBytes = 32 << 10
	// maxResponseBytes only bounds the client's memory. Callers send requests whose responses are short.
	maxResponseBytes = 16 << 20
	// maxCalls is how many calls a server runs for one connection.
	maxCalls = 1000
)

type kind byte

const (
	kindRequest  kind = 1
	kindCancel   kind = 2 // the caller no longer waits
	kindPing     kind = 3 // the server sends it back
	kindResponse kind = 4
	kindDeclined kind = 5 // the server has not run the request
)

type frame struct {
	kind       kind
	call       uint64
	head, body []byte
}

const prefixBytes = 17

func (f frame) appendPrefix(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, byte(f.kind)), f.call)
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.head)))
	return binary.BigEndian.AppendUint32(b, uint32(len(f.body)))
}

// read returns the next frame, whose head and body may have limit bytes together.
func (c *conn) read(limit int64) (frame, error) {
	prefix, err := c.in.Peek(prefixBytes)
	if err != nil {
		return frame{}, err
	}
	f := frame{kind: kind(prefix[0]), call: binary.BigEndian.Uint64(prefix[1:])}
	head := int64(binary.BigEndian.Uint32(prefix[9:]))
	size := head + int64(binary.BigEndian.Uint32(prefix[13:]))
	if size > limit {
		return frame{}, fmt.Errorf("frame has %d bytes, the limit is %d", size, limit)
	}
	_, _ = c.in.Discard(prefixBytes) // they are buffered
	data := make([]byte, size)
	f.head, f.body = data[:head], data[head:]
	_, err = io.ReadFull(c.in, data)
	return f, err
}

var errHead = errors.New("malformed head")

// encodeHead returns the head with some first texts and a header. It fails if a text has a line feed.
func encodeHead(h http.Header, first ...string) (head []byte, err error) {
	head = make([]byte, 0, 40*(len(h)+len(first)))
	add := func(text string) {
		if strings.Contains(text, "\n") {
			err = errHead
		}
		head = append(append(head, text...), '\n')
	}
	for _, text := range first {
		add(text)
	}
	for name, values := range h {
		for _, value := range values {
			add(name)
			add(value)
		}
	}
	return head, err
}

// decodeHead returns the first n texts of a head, and the header after them. Like HTTP, it refuses control characters.
func decodeHead(head []byte, n int) (first []string, h http.Header, err error) {
	for _, c := range head {
		if c < ' ' && c != '\n' && c != '\t' || c == 0x7f {
			return nil, nil, errHead
		}
	}
	all, ended := strings.CutSuffix(string(head), "\n")
	texts := strings.Split(all, "\n")
	if !ended || len(texts) < n || (len(texts)-n)%2 != 0 {
		return nil, nil, errHead
	}
	h = make(http.Header, (len(texts)-n)/2)
	for rest := texts[n:]; len(rest) > 0; rest = rest[2:] {
		name, values := rest[0], rest[1:2:2]
		if earlier := h[name]; earlier != nil {
			values = append(earlier, values...)
		}
		h[name] = values
	}
	return texts[:n], h, nil
}
