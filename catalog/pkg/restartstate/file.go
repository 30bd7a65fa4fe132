package restartstate

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"time"
)

// The file is lines of text. The first names format and version. Each other one is a checksum and
// a JSON array of key and value; null removes the key, and the last line with a key counts. The
// empty key has the time of the write.
const (
	header      = "muster-journal 1\n"
	filePrefix  = "journal-"
	damagedName = "journal.damaged"
	// smallFile is the size up to which a file is never worth rewriting.
	smallFile = 256 << 10
)

type file struct {
	path  string
	open  *os.File // nil: everything must be written anew
	size  int64
	whole int64 // size when it was last written as a whole
}

// load reads the values, and the time of the last write. No file has neither.
func (f *file) load() (values map[string]json.RawMessage, alive time.Time, err error) {
	in, err := os.Open(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, alive, nil
	}
	if err != nil {
		return nil, alive, err
	}
	defer in.Close()
	r := bufio.NewReader(in)
	if first, err := r.ReadString('\n'); err != nil || first != header {
		return nil, alive, fmt.Errorf("damaged, or of another version: it begins with %.40q", first)
	}
	values = map[string]json.RawMessage{}
	for n := 2; ; n++ {
		line, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			break // a line without an end was cut off by the death of its writer
		}
		if err != nil {
			return nil, alive, err
		}
		key, value, err := decodeLine(line)
		if err != nil {
			return nil, alive, fmt.Errorf("line %d: %w", n, err)
		}
		switch {
		case key == "":
			if err := json.Unmarshal(value, &alive); err != nil {
				return nil, alive, fmt.Errorf("line %d: %w", n, err)
			}
		case value == nil:
			delete(values, key)
		default:
			values[key] = value
		}
	}
	return values, alive, nil
}

func decodeLine(line []byte) (key string, value json.RawMessage, err error) {
	sum, body, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
	if string(sum) != checksum(body) {
		return "", nil, errors.New("damaged: the checksum does not match")
	}
	if err := json.Unmarshal(body, &[2]any{&key, &value}); err != nil {
		return "", nil, err
	}
	return key, value, nil
}

func encodeLine(to *bytes.Buffer, key string, value any) error {
	body, err := json.Marshal([2]any{key, value})
	if err != nil {
		return fmt.Errorf("%q: %w", key, err)
	}
	fmt.Fprintf(to, "%s %s\n", checksum(body), body)
	return nil
}

func checksum(body []byte) string {
	return fmt.Sprintf("%08x", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

func encode(to *bytes.Buffer, values map[string]any, now time.Time) error {
	for key, value := range values {
		if err := encodeLine(to, key, value); err != nil {
			return err
		}
	}
	return encodeLine(to, "", now.Round(0).UTC())
}

// wantsAll reports whether the next write must have all values.
func (f *file) wantsAll() bool { return f.open == nil || f.size > smallFile+4*f.whole }

// append adds lines for values. If that fails everything is written anew the next time.
func (f *file) append(values map[string]any, now time.Time) error {
	var out bytes.Buffer
	if err := encode(&out, values, now); err != nil {
		f.close()
		return err
	}
	n, err := f.open.Write(out.Bytes())
	f.size += int64(n)
	if err != nil {
		f.close()
	}
	return err
}

// replace writes a new file with all values, and puts it in place of the old one.
func (f *file) replace(values map[string]any, now time.Time) error {
	f.close()
	out := bytes.NewBufferString(header)
	if err := encode(out, values, now); err != nil {
		return err
	}
	next := f.path + ".new"
	to, err := os.OpenFile(next, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err = to.Write(out.Bytes()); err == nil {
		err = os.Rename(next, f.path)
	}
	if err != nil {
		return errors.Join(err, to.Close())
	}
	f.open, f.size, f.whole = to, int64(out.Len()), int64(out.Len())
	return nil
}

func (f *file) close() {
	if f.open != nil {
		_ = f.open.Close() // nothing is buffered
		f.open = nil
	}
}
