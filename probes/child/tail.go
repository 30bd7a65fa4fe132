package child

import (
	"fmt"
	"strings"
	"sync"
	"unicode/utf8"
)

// Tail is a writer that keeps only the last bytes, where programs usually print their errors. It is safe for concurrent
// use.
type Tail struct {
	Keep int // number of bytes to keep

	mu    sync.Mutex
	buf   []byte
	total int
}

// Write implements io.Writer; it never fails.
func (t *Tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.total += len(p)
	t.buf = append(t.buf, p[max(0, len(p)-t.Keep):]...)
	if len(t.buf) > 2*t.Keep {
		t.buf = append(t.buf[:0], t.buf[len(t.buf)-t.Keep:]...)
	}
	return len(p), nil
}

// String returns the end of the output as valid UTF-8 of at most Keep bytes, including a note if it was truncated.
func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	note := ""
	if t.total > t.Keep {
		note = fmt.Sprintf("(the end of %d bytes)\n", t.total)
	}
	if len(note) > t.Keep/2 {
		note = "" // a tiny limit has no space for the note
	}
	return note + lastBytes(string(t.buf), t.Keep-len(note))
}

// lastBytes returns the end of s as valid UTF-8 of at most n bytes.
func lastBytes(s string, n int) string {
	s = strings.ToValidUTF8(s, string(utf8.RuneError))
	from := max(0, len(s)-n)
	for from < len(s) && !utf8.RuneStart(s[from]) {
		from++
	}
	return s[from:]
}
