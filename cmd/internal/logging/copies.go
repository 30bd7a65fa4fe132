package logging

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/DeRuina/timberjack"

	"muster/metrics"
)

// CopyConfig says where the log goes besides standard error. Its fields have the meaning of Consul's keys.
type CopyConfig struct {
	File           string        `key:"log_file"`             // a file, or a directory with a trailing slash; empty means none
	RotateBytes    int           `key:"log_rotate_bytes"`     // rounded up to MiB; 0 means any size
	RotateDuration time.Duration `key:"log_rotate_duration"`  // 0 means a day
	RotateMaxFiles int           `key:"log_rotate_max_files"` // older files to keep; 0 means all, and less means one
	Syslog         bool          `key:"enable_syslog"`
	SyslogFacility string        `key:"syslog_facility"` // empty means LOCAL0
}

// Copies are the open file and the connection to syslog. Each has its own [Buffer], so that neither a full disk nor a
// stuck daemon stalls the agent or the other outputs. Nil means none.
type Copies struct {
	json    bool
	outputs []output
}

type output struct {
	*Buffer
	to         io.Closer
	priorities bool // lines start with their priority
}

// OpenCopies opens the outputs. It leaves out those that fail, and returns a warning for each. tag names the program in
// syslog.
func OpenCopies(cfg CopyConfig, json bool, tag string) (c *Copies, warnings []string) {
	c = &Copies{json: json}
	if cfg.File != "" {
		if f, err := openFile(cfg); err != nil {
			warnings = append(warnings, fmt.Sprintf("log_file: nothing is logged there: %v. Let the agent's user write the file, and restart", err))
		} else {
			c.outputs = append(c.outputs, output{Buffer: NewBuffer(byLine{f}), to: f})
		}
	}
	if cfg.Syslog {
		if w, err := openSyslog("", cfg.SyslogFacility, tag); err != nil {
			warnings = append(warnings, fmt.Sprintf("enable_syslog: nothing is logged there: %v. Correct that, and restart", err))
		} else {
			c.outputs = append(c.outputs, output{Buffer: NewBuffer(byLine{w}), to: w, priorities: true})
		}
	}
	return c, warnings
}

func openFile(cfg CopyConfig) (io.WriteCloser, error) {
	const mib = 1 << 20
	f := &timberjack.Logger{
		Filename: cfg.File, MaxSize: math.MaxInt32, RotationInterval: cmp.Or(cfg.RotateDuration, 24*time.Hour), MaxBackups: cfg.RotateMaxFiles,
	}
	switch info, err := os.Stat(cfg.File); {
	case strings.HasSuffix(cfg.File, "/"), err == nil && info.IsDir():
		f.Filename = filepath.Join(cfg.File, "consul.log") // collectors look for this name
	case err == nil && !info.Mode().IsRegular(): // a rotation would rename a device such as /dev/stdout
		return nil, errors.New(cfg.File + " is not a regular file")
	case filepath.Ext(cfg.File) == "":
		f.Filename += ".log"
	}
	if cfg.RotateBytes > 0 {
		f.MaxSize = (cfg.RotateBytes-1)/mib + 1
	}
	if cfg.RotateMaxFiles < 0 {
		f.MaxBackups = 1
	}
	if _, err := f.Write(nil); err != nil { // the library opens the file at its first write
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// byLine splits a batch, because syslog takes single lines, and a rotation must not wait for the end of a batch.
type byLine struct{ w io.Writer }

// Write implements io.Writer.
func (b byLine) Write(batch []byte) (n int, err error) {
	for line := range bytes.Lines(batch) {
		if _, err := b.w.Write(line); err != nil {
			return n, err
		}
		n += len(line)
	}
	return n, nil
}

func (c *Copies) handlers(level slog.Leveler) (all []slog.Handler) {
	if c == nil {
		return nil
	}
	for _, o := range c.outputs {
		if o.priorities {
			all = append(all, newJournalHandler(o, level, c.json))
		} else {
			all = append(all, lineHandler(o, level, c.json, false))
		}
	}
	return all
}

// ReportTo sets where lost lines are reported.
func (c *Copies) ReportTo(log *slog.Logger, m *metrics.Log) {
	if c != nil {
		for _, o := range c.outputs {
			o.ReportTo(log, m)
		}
	}
}

// Close logs the error that ends the agent, which may be nil, and writes the remaining lines. It gives up on an output
// that is stuck.
func (c *Copies) Close(fatal error) {
	if fatal != nil {
		New(io.Discard, Options{Copies: c}).Error("the agent ends", "error", fatal)
	}
	for _, o := range c.outputs {
		o.Close()
		select {
		case <-o.done:
			_ = o.to.Close() // no log is left for an error
		default:
		}
	}
}
