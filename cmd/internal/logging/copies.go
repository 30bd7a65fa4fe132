package logging

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"time"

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
	key        string // of the configuration
	to         *reopener
	priorities bool // lines start with their priority
}

// OpenCopies opens the outputs. It returns a warning for each that fails, and keeps trying those. tag names the program
// in syslog.
func OpenCopies(cfg CopyConfig, json bool, tag string) (c *Copies, warnings []string) {
	c = &Copies{json: json}
	add := func(key string, priorities bool, open func() (io.WriteCloser, error)) {
		to := newReopener(open)
		if err := to.problem(); err != nil {
			warnings = append(warnings, fmt.Sprintf("%s: nothing is logged there yet, and the agent keeps trying: %v", key, err))
		}
		c.outputs = append(c.outputs, output{Buffer: NewBuffer(to), key: key, to: to, priorities: priorities})
	}
	if cfg.File != "" {
		add("log_file", false, func() (io.WriteCloser, error) { return openFile(cfg) })
	}
	if cfg.Syslog {
		add("enable_syslog", true, func() (io.WriteCloser, error) { return openSyslog("", cfg.SyslogFacility, tag) })
	}
	return c, warnings
}

// Problems says, by config key, why an output gets no lines now.
func (c *Copies) Problems() map[string]string {
	problems := map[string]string{}
	if c == nil {
		return problems
	}
	for _, o := range c.outputs {
		if err := o.to.problem(); err != nil {
			problems[o.key] = err.Error()
		}
	}
	return problems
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
		o.to.stopWaiting()
		o.Close()
		select {
		case <-o.done:
			o.to.close()
		default:
		}
	}
}
