package packed

import (
	"maps"
	"slices"
	"strings"
	"unsafe"
)

// packBufferBytes fits most rows, so packing needs no heap buffer.
const packBufferBytes = 512

// Writer collects the body of a row.
type Writer struct {
	body []byte
}

// NewWriter returns a writer that allocates nothing until the row outgrows buf.
func NewWriter(buf []byte) Writer { return Writer{buf[:0]} }

// A string starts with a number: twice its length, plus one if it is a reference. A reference has a second number:
// twice the offset, plus one if the offset is into the dictionary instead of the row.

// minReferenceLen is the shortest string that is worth a reference.
const minReferenceLen = 3

// maxSearchedBytes is how much of a row is searched for an earlier copy of a string. It covers most rows. Searching all of
// a row for each of its strings would take seconds for an instance with 50,000 tags.
const maxSearchedBytes = 1024

// Text writes a string. One that is in the dictionary or near the start of the row takes two or three bytes.
func (w *Writer) Text(s string) {
	if len(s) >= minReferenceLen {
		if mayBeWord(s) {
			if at, is := wordOffsets[s]; is {
				w.refer(len(s), at<<1|1)
				return
			}
		}
		start := w.written()[:min(len(w.body), maxSearchedBytes)]
		if at := strings.Index(start, s); at >= 0 {
			w.refer(len(s), at<<1)
			return
		}
	}
	w.Uint(uint64(len(s)) << 1)
	w.body = append(w.body, s...)
}

func (w *Writer) refer(size, where int) {
	w.Int(size<<1 | 1)
	w.Int(where)
}

// maxParts is the most parts that Prose splits a string into.
const maxParts = 6

// Prose writes free text. Known phrases take two or three bytes, even inside the text.
func (w *Writer) Prose(s string) {
	var buf [maxParts]string
	parts := buf[:0]
	for len(parts) < maxParts-2 {
		at, phrase := findPhrase(s)
		if at < 0 {
			break
		}
		if at > 0 {
			parts = append(parts, s[:at])
		}
		parts, s = append(parts, phrase), s[at+len(phrase):]
	}
	if s != "" || len(parts) == 0 {
		parts = append(parts, s)
	}
	w.Texts(parts)
}

// findPhrase returns the first phrase in s and its offset, or -1.
func findPhrase(s string) (at int, phrase string) {
	for i := range len(s) {
		if !beginsPhrase[s[i]] {
			continue
		}
		for _, p := range phrases {
			if strings.HasPrefix(s[i:], p) {
				return i, p
			}
		}
	}
	return -1, ""
}

// written returns the body so far. It is valid until the next write.
func (w *Writer) written() string { return unsafe.String(unsafe.SliceData(w.body), len(w.body)) }

// Uint writes a varint.
func (w *Writer) Uint(n uint64) {
	for ; n >= 0x80; n >>= 7 {
		w.body = append(w.body, byte(n)|0x80)
	}
	w.body = append(w.body, byte(n))
}

// Int writes a number. Negative numbers take ten bytes.
func (w *Writer) Int(n int) { w.Uint(uint64(n)) }

// Bool writes a boolean.
func (w *Writer) Bool(b bool) {
	if b {
		w.Uint(1)
	} else {
		w.Uint(0)
	}
}

// Texts writes a list.
func (w *Writer) Texts(list []string) {
	w.Int(len(list))
	for _, s := range list {
		w.Text(s)
	}
}

// Map writes a map in key order.
func (w *Writer) Map(m map[string]string) {
	w.Int(len(m))
	if len(m) == 0 {
		return
	}
	var buf [8]string
	for _, k := range sortedKeys(m, buf[:0]) {
		w.Text(k)
		w.Text(m[k])
	}
}

func sortedKeys(m map[string]string, keys []string) []string {
	keys = slices.AppendSeq(keys, maps.Keys(m))
	slices.Sort(keys)
	return keys
}
