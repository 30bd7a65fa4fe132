package config

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"muster/catalog/pkg/decode"
)

// failedPrefix begins the name of the file that marks a failed start. A hash of the config files follows. The file is
// empty, because a full disk takes no content, and a full disk is what empties config files.
const failedPrefix = "failed-start."

// Attempt is one start of an agent.
//
// Wrong settings fail one start, so that whoever has restarted the agent sees that. The service manager then starts it
// again. If that start fails with the same files, it falls back to the last accepted ones, so the host keeps its DNS.
type Attempt struct {
	start    *start
	repeated bool // the last start has failed with the same files
	fellBack bool
}

// Begin loads the configuration like [Start], and falls back if that fails for the second time. The caller passes an
// error to [Attempt.Failed].
func Begin(load Loader, files *Files) (Config, *Attempt, error) {
	a := &Attempt{start: newStart(load, files)}
	if a.start.recorded {
		_, err := os.Lstat(a.markPath())
		a.repeated = err == nil
		a.ClearMarks()
	}

	cfg, err := a.start.result()
	if err == nil {
		return cfg, a, nil
	}
	if fallback, ok := a.FallBack(err); ok {
		return fallback, a, nil
	}
	return Config{}, a, err
}

// FallBack returns the last accepted configuration, if this is the second start that fails with new settings. Settings
// that load can fail later, as on a port that is in use.
func (a *Attempt) FallBack(cause error) (Config, bool) {
	if !a.repeated || a.fellBack {
		return Config{}, false
	}
	late := problemsOf(cause) == nil
	if late {
		p := decode.Problem{File: a.start.changedSettings(), Message: "the start has failed: " + oneLine(cause)}
		cause = &refusal{problems: decode.Problems{p}}
	}

	cfg, ok := a.start.withAcceptedSettings(cause)
	if ok && late {
		cfg.Origin.Failed = a.start.files
	}
	a.fellBack = ok
	return cfg, ok
}

// Failed marks a start as failed, if the next one can fall back. It returns the error to report.
func (a *Attempt) Failed(cause error) error {
	s := a.start
	if s.changedSettings() == "" {
		return cause
	}
	if s.lenient && s.recorded && !s.sameFlags {
		return fmt.Errorf("%w\nThe agent does not fall back to its last accepted files, because they may have run with other flags", cause)
	}
	if _, ok := s.withAcceptedSettings(cause); !ok {
		return cause
	}

	if err := os.WriteFile(a.markPath(), nil, 0o600); err != nil {
		return fmt.Errorf("%w\nThe next start cannot fall back to the last accepted files: %w", cause, err)
	}
	return fmt.Errorf("%w\nIf the next start fails with the same files, it uses the last accepted ones", cause)
}

// ClearMarks forgets all failed starts, so that the next restart into wrong settings fails again. An agent also calls it
// when it stops, because somebody may have tried to start a second one by hand.
func (a *Attempt) ClearMarks() {
	entries, _ := os.ReadDir(a.start.dataDir) // the start reports a directory that it cannot use
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), failedPrefix) {
			_ = os.Remove(filepath.Join(a.start.dataDir, e.Name())) // a mark that stays only saves a failure
		}
	}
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
		if o := outlineOf(f.path, f.text); !ran.has(f) && o.hasSettings() && !o.isServiceFile() {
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
