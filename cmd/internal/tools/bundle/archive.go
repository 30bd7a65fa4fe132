package bundle

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"sync"
	"time"

	"muster/catalog/api"
)

// Index lists what a bundle contains and what is missing. It is stored as index.json.
type Index struct {
	Version     string // of the program that collected the bundle
	Agent       Agent
	Began       time.Time
	Ended       time.Time
	Duration    string // as requested; an interrupted run is shorter
	Interval    string
	Interrupted bool
	Captures    []Captured
}

// Agent identifies the agent that a bundle describes.
type Agent struct {
	Node, NodeID, Datacenter string
	Server                   bool
	Version, Revision        string
	BuildDate                string // RFC 3339
}

// Captured is the result of one capture.
type Captured struct {
	Capture string
	File    string `json:",omitempty"` // empty if there is no data
	At      time.Time
	Took    string `json:",omitempty"`
	Bytes   int
	Cut     bool   `json:",omitempty"` // the data was truncated
	Error   string `json:",omitempty"`
}

func (c Captured) compare(o Captured) int {
	return cmp.Or(cmp.Compare(c.Capture, o.Capture), cmp.Compare(c.File, o.File))
}

// Errors returns the distinct errors of the captures.
func (i *Index) Errors() []string {
	var out []string
	seen := map[string]bool{}
	for _, c := range i.Captures {
		line := c.Capture + ": " + c.Error
		if c.Error != "" && !seen[line] {
			seen[line] = true
			out = append(out, line)
		}
	}
	return out
}

func (i *Index) describe(self *api.AgentSelf, cfg *Config) {
	a := &self.Config
	i.Version, i.Began = cfg.Version, time.Now().UTC()
	i.Duration, i.Interval = cfg.Duration.String(), cfg.Interval.String()
	i.Agent = Agent{
		Node: a.NodeName, NodeID: a.NodeID, Datacenter: a.Datacenter, Server: a.Server,
		Version: a.Version, Revision: a.Revision, BuildDate: a.BuildDate,
	}
}

// Size limits, before compression.
const (
	maxFile  = 16 << 20
	maxTotal = 256 << 20
)

// writer writes the files of a bundle. It is safe for concurrent use.
type writer struct {
	dir     string
	onError func(error) // called on the first output error

	mu   sync.Mutex
	zip  *gzip.Writer
	tar  *tar.Writer
	left int64 // remaining bytes of maxTotal
	err  error // first output error
}

func newWriter(w io.Writer, dir string) *writer {
	zip := gzip.NewWriter(w)
	return &writer{dir: dir, zip: zip, tar: tar.NewWriter(zip), left: maxTotal}
}

var errFull = errors.New("left out: the bundle has reached its size limit")

// add writes a file.
func (w *writer) add(name string, data []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if int64(len(data)) > w.left {
		return errFull
	}
	w.left -= int64(len(data))
	return w.write(name, data)
}

func (w *writer) write(name string, data []byte) error {
	if w.err != nil {
		return w.err
	}
	err := w.tar.WriteHeader(&tar.Header{Name: path.Join(w.dir, name), Size: int64(len(data)), Mode: 0o600, ModTime: time.Now(), Format: tar.FormatPAX})
	if err == nil {
		_, err = w.tar.Write(data)
	}
	if err == nil {
		err = errors.Join(w.tar.Flush(), w.zip.Flush()) // so that the progress display moves
	}
	if err != nil {
		w.err = fmt.Errorf("write the bundle: %w", err)
		w.onError(w.err)
	}
	return w.err
}

// index writes the index, even if the size limit is reached.
func (w *writer) index(i *Index) error {
	data, err := encode(i)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.write("index.json", data)
}

func (w *writer) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return nil // already reported
	}
	return errors.Join(w.tar.Close(), w.zip.Close())
}

func encode(v any) ([]byte, error) {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}
	return out.Bytes(), nil
}
