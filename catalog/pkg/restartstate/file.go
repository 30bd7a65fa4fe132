package restartstate

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"muster/catalog/pkg/checksum"
)

// The file is text. Its first line names the format and version. Each other line is a checksum and a JSON array of key
// and value. Null deletes the key, and the last line for a key wins. The empty key holds the time of the write.
const (
	header      = "muster-journal 1\n"
	filePrefix  = "journal-"
	damagedName = "journal.damaged"
	// smallFile is the size up to which a file is never compacted.
	smallFile = 256 << 10
)

type file struct {
	path          string
	open          *os.File // nil: the next write rewrites the file
	size          int64
	rewrittenSize int64 // size after the last rewrite
}

// load returns the values and the time of the last write. Both are zero if there is no file.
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
			break // an unterminated line is a write that a crash cut off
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
	if string(sum) != lineSum(body) {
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
	fmt.Fprintf(to, "%s %s\n", lineSum(body), body)
	return nil
}

func lineSum(body []byte) string {
	return fmt.Sprintf("%08x", checksum.Sum(body))
}

func encode(to *bytes.Buffer, values map[string]any, now time.Time) error {
	for key, value := range values {
		if err := encodeLine(to, key, value); err != nil {
			return err
		}
	}
	return encodeLine(to, "", now.Round(0).UTC())
}

// needsRewrite reports whether the next write must rewrite all values.
func (f *file) needsRewrite() bool { return f.open == nil || f.size > smallFile+4*f.rewrittenSize }

// append adds lines for values. After a failure, the next write rewrites the file.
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

// replace atomically rewrites the file with all values.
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
	f.open, f.size, f.rewrittenSize = to, int64(out.Len()), int64(out.Len())
	return nil
}

func (f *file) close() {
	if f.open != nil {
		_ = f.open.Close() // nothing is buffered
		f.open = nil
	}
}
