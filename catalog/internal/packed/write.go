package packed

import (
	"maps"
	"slices"
	"strings"
	"unsafe"
)

// Writer collects the body of a row.
type Writer struct {
	body []byte
}

// NewWriter returns a writer that needs no memory of its own until a row outgrows room.
func NewWriter(room []byte) Writer { return Writer{room[:0]} }

// A text begins with a number: twice its length, and one more if it stands elsewhere already. Then a second number says where: twice the offset,
// and one more if that is one in common and not in the row.

// shortest is the length of a text from which on it pays to look for it.
const shortest = 3

// Text writes a text. One that is common, or a part of what the row has already, takes two or three octets.
func (w *Writer) Text(s string) {
	if len(s) >= shortest {
		if mayBeCommon(s) {
			if at, is := places[s]; is {
				w.refer(len(s), at<<1|1)
				return
			}
		}
		if at := strings.Index(w.written(), s); at >= 0 {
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

// maxParts is into how many parts a text is cut, at most.
const maxParts = 6

// Prose writes a text for people. What muster says in many rows takes two or three octets, also in the midst of it.
func (w *Writer) Prose(s string) {
	var room [maxParts]string
	parts := room[:0]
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

// findPhrase returns the first phrase in a text and where it stands, or -1.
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

// written returns the body so far. It is good until the next write.
func (w *Writer) written() string { return unsafe.String(unsafe.SliceData(w.body), len(w.body)) }

// Uint writes a number. Small ones take one octet.
func (w *Writer) Uint(n uint64) {
	for ; n >= 0x80; n >>= 7 {
		w.body = append(w.body, byte(n)|0x80)
	}
	w.body = append(w.body, byte(n))
}

// Int writes a number that is hardly ever negative.
func (w *Writer) Int(n int) { w.Uint(uint64(n)) }

// Bool writes a truth value.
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

// Map writes a map. Equal maps are written alike.
func (w *Writer) Map(m map[string]string) {
	w.Int(len(m))
	if len(m) == 0 {
		return
	}
	var room [8]string
	for _, k := range sortedKeys(m, room[:0]) {
		w.Text(k)
		w.Text(m[k])
	}
}

func sortedKeys(m map[string]string, keys []string) []string {
	keys = slices.AppendSeq(keys, maps.Keys(m))
	slices.Sort(keys)
	return keys
}
