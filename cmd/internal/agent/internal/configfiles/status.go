// Package configfiles keeps track of whether an agent runs with what its config files say, and reports it if not.
package configfiles

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/decode"
	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/wait"
	"muster/catalog/stats"
	"muster/cmd/internal/config"
	"muster/cmd/internal/terminal"
)

// Status knows the mistakes of the last start or reload. It is safe for concurrent use.
type Status struct {
	Config func() *config.Config // the running configuration
	Load   config.Loader
	Logger *slog.Logger

	mistakes atomic.Pointer[mistakes]
	lastLook atomic.Pointer[look]
	failed   *config.Files // see [config.Origin.Failed]; set before any reload
	former   atomic.Bool   // see HasFormerSettings
	saveMu   longlock.Mutex
	unsaved  bool // the last save has failed
}

// mistakes are those of one start or reload. Their texts may quote secrets, so only the log gets them.
type mistakes struct {
	texts []string
	first decode.Problem // without its message
}

// look is a reading of the files, and the error of loading it.
type look struct {
	files *config.Files
	err   error
}

// Started takes over the mistakes with which the agent has started, and saves the accepted files.
func (s *Status) Started() {
	if o := s.Config().Origin; o != nil && len(o.Mistakes) > 0 {
		s.mistakes.Store(&mistakes{o.Mistakes, o.First})
		s.failed = o.Failed
		s.former.Store(o.FormerSettings)
		for _, m := range o.Mistakes {
			s.Logger.Error("the agent starts although a config file is wrong", "problem", m)
		}
		for _, line := range o.Substitutes {
			s.Logger.Warn("configuration", "warning", line)
		}
	}
	if p := s.Config().ClosedHTTPS; p != nil {
		s.Logger.Error("HTTPS stays closed until its certificate can be used", "problem", p.Error())
	}
	s.save()
}

// HasFormerSettings reports whether the agent has started with its last accepted settings, and still runs with some of
// them. A reload of the corrected files may leave keys that need a restart, such as acl.enabled.
func (s *Status) HasFormerSettings() bool { return s.former.Load() }

// UnusedSettings says why the agent has started without some of its settings, or returns nil. It quotes no value.
func (s *Status) UnusedSettings() error {
	switch cfg := s.Config(); {
	case cfg.HasFormerSettings():
		return fmt.Errorf("the agent runs with its former settings because of a mistake: %s", config.PlaceOf(s.last().first))
	case s.HasFormerSettings():
		return fmt.Errorf("the agent runs with its former settings until a restart: %s", strings.Join(cfg.PendingRestart, ", "))
	case cfg.ClosedHTTPS != nil:
		return errors.New("HTTPS is closed, because its certificate cannot be used: see the agent's log")
	}
	return nil
}

// Reloaded takes the result of a reload.
func (s *Status) Reloaded(err error) {
	if err == nil {
		if !s.wouldFailAgain() {
			s.mistakes.Store(nil)
		}
		if len(s.Config().PendingRestart) == 0 {
			s.former.Store(false)
		}
		s.save()
		return
	}
	texts := strings.Split(strings.TrimSpace(err.Error()), "\n")
	s.mistakes.Store(&mistakes{texts, config.FirstOf(err)})
	for _, m := range texts {
		s.Logger.Error("configuration not reloaded", "problem", m)
	}
}

// wouldFailAgain reports whether the settings that have failed the start still wait for a restart. A reload accepts them,
// because it binds no port.
func (s *Status) wouldFailAgain() bool {
	cfg := s.Config()
	if s.failed == nil || len(cfg.PendingRestart) == 0 {
		return false
	}
	return !slices.Contains(cfg.Origin.Files.Changed(s.failed), s.WrongFile())
}

// save only logs a failure, because the agent runs well without the copy.
func (s *Status) save() {
	s.saveMu.Lock()
	defer s.saveMu.Unlock()
	err := s.Config().SaveAccepted()
	if err != nil && !s.unsaved {
		s.Logger.Warn("a start with a wrong file would use older ones; the agent keeps trying", "error", err)
	}
	s.unsaved = err != nil
}

func (s *Status) isUnsaved() bool {
	s.saveMu.Lock()
	defer s.saveMu.Unlock()
	return s.unsaved
}

// Mistakes returns the mistakes of the last start or reload.
func (s *Status) Mistakes() []string { return s.last().texts }

// WrongFile returns the file with the first of those mistakes, or "".
func (s *Status) WrongFile() string { return s.last().first.File }

func (s *Status) last() mistakes {
	if m := s.mistakes.Load(); m != nil {
		return *m
	}
	if p := s.Config().ClosedHTTPS; p != nil {
		place := *p
		place.Message = ""
		return mistakes{[]string{p.Error()}, place}
	}
	return mistakes{}
}

const (
	saveRetry      = 10 * time.Second
	remindInterval = 10 * time.Minute
)

// Run repeats a save that has failed, and reminds of mistakes in the log, until ctx ends.
func (s *Status) Run(ctx context.Context) {
	for reminded := time.Now(); wait.Sleep(ctx, saveRetry) == nil; {
		if s.isUnsaved() {
			s.save()
		}
		switch m := s.Mistakes(); {
		case len(m) == 0:
			reminded = time.Now()
		case time.Since(reminded) >= remindInterval:
			s.Logger.Error("the config files are still not in use: correct them, and reload", "mistakes", len(m), "first", m[0])
			reminded = time.Now()
		}
	}
}

// changes returns the files that differ from those in use, and why they would be refused.
func (s *Status) changes() (changed []string, err error) {
	origin := s.Config().Origin
	if origin == nil {
		return nil, nil
	}
	last := s.lastLook.Load()
	if last == nil {
		last = &look{files: origin.Files}
	}
	now := &look{files: last.files.Again(), err: last.err}
	if len(now.files.Changed(last.files)) > 0 {
		_, now.err = s.Load(now.files.RefusingEmptied(origin.Files))
	}
	s.lastLook.Store(now)
	if changed = now.files.Changed(origin.Files); len(changed) == 0 {
		return nil, nil
	}
	return changed, now.err
}

// AddStats describes the config files for `muster info`. It looks at the files.
func (s *Status) AddStats(out stats.Values) {
	m := s.last()
	out.SetInt(stats.Mistakes, len(m.texts))
	if len(m.texts) > 0 {
		out.SetText(stats.FirstMistake, config.PlaceOf(m.first))
	}

	changed, err := s.changes()
	if len(changed) > 0 {
		out.SetText(stats.ChangedFiles, someOf(changed))
	}
	if err != nil {
		out.SetText(stats.NextMistake, config.PlaceOf(config.FirstOf(err)))
	}
}

// Summary says in a few words why the agent does not run with what the files say, or is "". It looks at the files.
func (s *Status) Summary() string {
	switch changed, err := s.changes(); {
	case err != nil:
		return "not in use because of a mistake: " + config.PlaceOf(config.FirstOf(err))
	case len(changed) > 0:
		return "changed since the last reload: " + someOf(changed)
	case len(s.Mistakes()) > 0:
		return "the last start or reload found a mistake: " + config.PlaceOf(s.last().first)
	}
	return ""
}

// Headline returns the start of the agent's status line, or "" if there is no mistake.
func (s *Status) Headline() string {
	m := s.last()
	if len(m.texts) == 0 {
		return ""
	}
	return terminal.Count(len(m.texts), "mistake") + " in the config files (" + terminal.OneLine(config.PlaceOf(m.first)) + "); "
}

func someOf(paths []string) string {
	const shown = 5
	if len(paths) > shown {
		return strings.Join(paths[:shown], ", ") + " and " + strconv.Itoa(len(paths)-shown) + " more"
	}
	return strings.Join(paths, ", ")
}
