package config

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"muster/catalog/pkg/decode"
)

// failedPrefix begins the name of the file that marks a failed start. A hash of the config files follows. The name says
// all that is needed, because a full disk takes no content, and a full disk is what empties config files.
const failedPrefix = "failed-start."

// Attempt is one start of an agent.
//
// Wrong settings fail one start, so that whoever has restarted the agent sees that. The service manager then starts it
// again. That start finds the same files, and falls back to the last accepted ones, so the host keeps its DNS.
type Attempt struct {
	start    *start
	fellBack bool
}

// Begin loads the configuration like [Start]. It falls back if the last start has failed with the same files. If this
// one fails too, here or later, the caller passes the error to [Attempt.Failed].
func Begin(load Loader, files *Files) (Config, *Attempt, error) {
	s := newStart(load, files)
	a := &Attempt{start: s}

	cfg, err := s.cfg, s.err
	if err != nil {
		if partial, ok := s.withoutWrongServices(); ok {
			cfg = partial
			err = nil
		}
	}

	earlier, failed := a.takeMark()
	if !failed {
		return cfg, a, err
	}

	cause := err
	if cause == nil { // the files load, so the start has failed later, as on a port that is in use
		cause = &refusal{problems: decode.Problems{{File: s.changedSettings(), Message: "the start has failed: " + earlier}}}
	}
	if fallback, ok := s.withAcceptedSettings(cause); ok {
		a.fellBack = true
		return fallback, a, nil
	}
	return cfg, a, err
}

// Failed marks a start as failed, if the next one can fall back. It returns the error to report.
func (a *Attempt) Failed(cause error) error {
	s := a.start
	if a.fellBack || s.changedSettings() == "" {
		return cause
	}
	if _, ok := s.withAcceptedSettings(cause); !ok {
		return cause
	}

	mark, err := os.OpenFile(a.markPath(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("%w\nThe next start cannot fall back to the last accepted files: %w", cause, err)
	}
	_, _ = mark.WriteString(oneLine(cause)) // the mark counts without it
	_ = mark.Close()

	return fmt.Errorf("%w\nIf these files stay as they are, the next start uses the last accepted ones", cause)
}

// markPath returns the file that marks a failed start with the present files.
func (a *Attempt) markPath() string {
	hash := sha256.New()
	for _, f := range a.start.files.list {
		fmt.Fprintf(hash, "%q %t %d\n", absolute(f.path), f.err != nil, len(f.text))
		hash.Write(f.text)
	}
	return filepath.Join(a.start.dataDir, fmt.Sprintf("%s%x", failedPrefix, hash.Sum(nil)[:8]))
}

// takeMark removes all marks, so that the next restart tries the files again. It reports whether one was for the present
// files, and why that start has failed.
func (a *Attempt) takeMark() (why string, found bool) {
	if !a.start.recorded {
		return "", false
	}

	text, err := os.ReadFile(a.markPath())
	found = !errors.Is(err, fs.ErrNotExist)
	why = string(text)
	if why == "" {
		why = "see the log"
	}

	entries, _ := os.ReadDir(a.start.dataDir) // the start reports a directory that it cannot use
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), failedPrefix) {
			_ = os.Remove(filepath.Join(a.start.dataDir, e.Name()))
		}
	}
	return why, found
}

// changedSettings returns a file whose settings the agent may not have run with, or "". Without one, a failure has
// another cause, and a fallback would not help.
func (s *start) changedSettings() string {
	if path := s.wrongSettings(); path != "" {
		return path
	}

	ran := s.settings
	if s.saved.Started != nil {
		ran = versionsOf(completed(*s.saved.Started, s.now))
	}
	for _, f := range s.files.list {
		if !ran.has(f) && outlineOf(f.path, f.text).hasSettings() {
			return f.path
		}
	}
	for _, path := range sortedKeys(ran) {
		if !ran.has(s.now[path]) {
			return path
		}
	}
	return ""
}
