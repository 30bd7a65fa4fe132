package config

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"muster/catalog/local"
	"muster/catalog/pkg/decode"
)

// Origin says which files a configuration comes from.
type Origin struct {
	// Files are the files in use. If there are Mistakes, last accepted versions stand in for some of them.
	Files *Files
	// Mistakes are those with which the agent has started.
	Mistakes []string
	// First is the first of Mistakes, without its message; see [FirstOf].
	First decode.Problem
	// Substitutes say what the agent uses instead of the wrong files.
	Substitutes []string
	// Failed is set if the files load, and a start has failed with them all the same. It is a reading of them.
	Failed *Files
	// FormerSettings is set if the agent runs with the last accepted settings, and so without the present ones.
	FormerSettings bool
	// Unrecorded is set if there are Mistakes, and no accepted versions were found. Services may be missing then.
	Unrecorded bool

	services, checks claims // where each ID is defined

	record  *accepted       // to save; nil means that Files tell it
	started *[]acceptedFile // after a reload: the settings of the start
}

// HasFormerSettings reports whether the last accepted settings stand in for those in the files.
func (c *Config) HasFormerSettings() bool { return c.Origin != nil && c.Origin.FormerSettings }

// Start loads the configuration for the start of an agent. It changes no file. If the agent has run before, a wrong
// service file does not stop it. Wrong settings are an error, and [Begin] says what follows from that.
func Start(load Loader, files *Files) (Config, error) { return newStart(load, files).result() }

// Resume is like [Start], for an agent that runs and must restart in its process. It falls back at once, because nobody
// has asked for that restart.
func Resume(load Loader, files *Files) (Config, error) {
	s := newStart(load, files)
	cfg, err := s.result()
	if err == nil {
		return cfg, nil
	}
	if cfg, ok := s.withAcceptedSettings(err); ok {
		return cfg, nil
	}
	return Config{}, err
}

// start compares an agent's files with those that it has last accepted.
type start struct {
	load  Loader
	files *Files // in which emptied files have an error
	cfg   Config // of the files as they are, unless there is an error
	err   error

	dataDir string
	lenient bool // the agent has run before, and is not strict

	recorded    bool     // the accepted files were found
	saved       accepted // as it is on the disk
	settings    versions // of saved, with all texts that are known
	definitions versions
	now         map[string]configFile // by absolute path
}

func newStart(load Loader, files *Files) *start {
	s := &start{load: load, files: files, now: map[string]configFile{}}
	s.cfg, s.err = s.loadAndVet(files)

	strict := s.cfg.StrictServiceFiles
	s.dataDir = s.cfg.DataDir
	if refused, is := errors.AsType[*refusal](s.err); is {
		strict = refused.strict
		s.dataDir = refused.dataDir
	}
	if !hasRun(s.dataDir) {
		return s
	}

	for _, f := range files.list {
		s.now[absolute(f.path)] = f
	}
	saved, err := readAccepted(s.dataDir, files)
	s.saved = saved
	s.recorded = err == nil
	recordIsLost := err != nil && !errors.Is(err, fs.ErrNotExist) // what has damaged it may have emptied any file
	s.settings = versionsOf(completed(saved.Settings, s.now))
	s.definitions = versionsOf(completed(saved.Definitions, s.now))

	s.files = files.refusingEmptied(func(f configFile) bool {
		_, hadSettings := s.settings.of(f)
		_, hadDefinitions := s.definitions.of(f)
		return hadSettings || hadDefinitions || recordIsLost
	})
	if s.files != files {
		s.cfg, s.err = s.loadAndVet(s.files)
	}

	// The file that asks for strictness may be the wrong one.
	s.lenient = !strict && !(saved.Strict && s.wrongSettings() != "")
	return s
}

// result returns the configuration with the present settings.
func (s *start) result() (Config, error) {
	if s.err == nil {
		return s.cfg, nil
	}
	if cfg, ok := s.withoutWrongServices(); ok {
		return cfg, nil
	}
	return Config{}, s.err
}

// loadAndVet loads files, and also finds the mistakes that only the store of registrations knows.
func (s *start) loadAndVet(files *Files) (Config, error) {
	cfg, err := s.load(files)
	if err != nil {
		return Config{}, err
	}
	err = cfg.vetDefinitions()
	if err == nil {
		return cfg, nil
	}

	problems := cfg.Origin.place(err)
	return Config{}, &refusal{problems: problems, dataDir: cfg.DataDir, strict: cfg.StrictServiceFiles, byStore: true}
}

// vetDefinitions returns the error that the store of registrations would give at the agent's start.
func (c *Config) vetDefinitions() error {
	dir := ""
	if c.DataDir != "" {
		dir = filepath.Join(c.DataDir, "local")
	}
	return local.Vet(dir, c.Services, c.Checks)
}

// place returns the problems in an error of the store of registrations, with their positions.
func (o *Origin) place(err error) decode.Problems {
	var problems decode.Problems
	for _, refused := range local.Refused(err) {
		p := o.services[refused.ServiceID]
		if refused.CheckID != "" {
			p = o.checks[refused.CheckID]
		}
		p.Key = ""
		p.Message = refused.Error()
		problems = append(problems, p)
	}
	if len(problems) == 0 {
		return decode.Problems{{Message: err.Error()}}
	}

	slices.SortFunc(problems, func(a, b decode.Problem) int { return strings.Compare(a.Error(), b.Error()) })
	return problems
}

// wrongFiles returns the files that the mistakes name.
func (s *start) wrongFiles() []configFile {
	named := map[string]bool{}
	for _, p := range problemsOf(s.err) {
		named[p.File] = true
	}
	return slices.DeleteFunc(slices.Clone(s.files.list), func(f configFile) bool { return !named[f.path] })
}

func isAmong(f configFile, files []configFile) bool {
	return slices.ContainsFunc(files, func(other configFile) bool { return other.path == f.path })
}

// suspects returns the wrong files whose settings cannot be used. An unchanged file of settings is only the victim of
// another one, as when a new service takes the name of its record.
func (s *start) suspects() []configFile {
	if refused, is := errors.AsType[*refusal](s.err); is && refused.byStore {
		return nil
	}
	return slices.DeleteFunc(s.wrongFiles(), s.settings.has)
}

// wrongSettings returns the path of a wrong file that may hold settings, or "".
func (s *start) wrongSettings() string {
	for _, f := range s.suspects() {
		if !s.isServiceFile(f) {
			return f.path
		}
	}
	return ""
}

// isServiceFile reports whether a wrong file holds only services and checks.
//
// For text that does not parse, that is a guess. Taking a service file for settings costs one failed start. Taking
// settings for a service file leaves them out, which opens nothing: the agent has never run with them. That holds only
// while the other settings are as they were. Otherwise a key may have moved here, or may be meant to guard a new one.
func (s *start) isServiceFile(f configFile) bool {
	if s.showsLostSetting(f) {
		return false
	}

	o := outlineOf(f.path, f.text)
	if f.err == nil && o.parses {
		return o.isServiceFile()
	}
	if showsGuard(f.text) && s.changedValidSettings() != "" {
		return false
	}

	was, hadDefinitions := s.definitions.of(f)
	if _, hadSettings := s.settings.of(f); hadSettings {
		return false
	}
	if hadDefinitions && (f.isEmpty() || outlineOf(f.path, []byte(was.Text)).hasDefinitions()) {
		return true
	}
	return beginsAsServiceFile(f.text)
}

// showsLostSetting reports whether a wrong file shows a key that a file of settings no longer has.
func (s *start) showsLostSetting(wrong configFile) bool {
	text := foldText(wrong.text)
	for path, was := range s.settings {
		now := s.now[path]
		if s.settings.has(now) {
			continue
		}
		if !was.isKnown() && showsGuard(wrong.text) {
			return true
		}

		left := outlineOf(path, now.text).keys
		for _, key := range outlineOf(path, []byte(was.Text)).keys {
			names := strings.Split(key, ".")
			if isRegistration(names[0]) || slices.Contains(left, key) {
				continue
			}
			if strings.Contains(text, names[0]) && strings.Contains(text, names[len(names)-1]) {
				return true
			}
		}
	}
	return false
}

// withoutWrongServices returns a configuration with the present settings, if only services and checks are wrong.
func (s *start) withoutWrongServices() (Config, bool) {
	if !s.lenient || s.wrongSettings() != "" {
		return Config{}, false
	}

	if cfg, ok := s.withOtherFiles(); ok {
		for _, f := range s.wrongFiles() {
			cfg.Origin.Substitutes = append(cfg.Origin.Substitutes, s.substituteFor(f))
		}
		s.noteMistakes(&cfg, s.err)
		return cfg, true
	}

	suspects := s.suspects()
	right := slices.DeleteFunc(slices.Clone(s.files.list), func(f configFile) bool { return isAmong(f, suspects) })
	cfg, err := s.load(s.files.with(onlySettings(right)))
	if err != nil {
		return Config{}, false
	}

	record := s.saved
	record.Settings = acceptedOf(s.files.with(right), false).Settings
	record.Started = nil
	record.Strict = false
	if !s.useAcceptedDefinitions(&cfg, record) {
		return Config{}, false
	}

	cfg.Origin.Substitutes = []string{"the agent uses the last accepted services and checks of all files, without deleted ones"}
	s.noteMistakes(&cfg, s.err)
	return cfg, true
}

func (s *start) substituteFor(f configFile) string {
	if _, had := s.definitions.of(f); had {
		return fmt.Sprintf("%s: the agent uses its last accepted services and checks", f.path)
	}
	return fmt.Sprintf("%s: the agent uses none of its services and checks", f.path)
}

// withAcceptedSettings returns the configuration with which the agent has last run. cause is why the files failed.
func (s *start) withAcceptedSettings(cause error) (Config, bool) {
	if !s.lenient || !s.recorded || s.saved.Strict {
		return Config{}, false
	}

	cfg, ok := s.loadAccepted(s.saved.Settings)
	if !ok {
		return Config{}, false
	}
	if s.saved.Started != nil {
		started, ok := s.loadAccepted(*s.saved.Started)
		if !ok {
			return Config{}, false
		}
		KeepFixed(&started, &cfg)
	}

	// An operator empties the raft directory to let a server join anew, and removes bootstrap in the same step. If that
	// edit has a typo, the accepted settings would start a second cluster.
	founds := cfg.Bootstrap || cfg.BootstrapExpect > 0
	if cfg.DataDir != s.dataDir || (founds && !hasCommitted(s.dataDir)) {
		return Config{}, false
	}

	if !s.useAcceptedDefinitions(&cfg, s.saved) {
		return Config{}, false
	}
	cfg.Origin.Substitutes = []string{"the agent uses the last accepted settings, services and checks, without deleted services"}
	cfg.Origin.FormerSettings = true
	s.noteMistakes(&cfg, cause)
	return cfg, true
}

// loadAccepted loads the settings of accepted files.
func (s *start) loadAccepted(list []acceptedFile) (Config, bool) {
	files, known := s.filesOf(list)
	if !known {
		return Config{}, false
	}

	cfg, err := s.load(s.files.with(onlySettings(files)))
	return cfg, err == nil
}

// filesOf returns accepted versions as files. known is false if the text of one is not.
func (s *start) filesOf(list []acceptedFile) (files []configFile, known bool) {
	for _, a := range completed(list, s.now) {
		if !a.isKnown() {
			return nil, false
		}

		f := configFile{path: a.Path, text: []byte(a.Text)}
		if now, exists := s.now[a.Path]; exists {
			f.path = now.path // as the flags spell it
		}
		files = append(files, f)
	}
	return files, true
}

func onlySettings(files []configFile) []configFile {
	files = slices.Clone(files)
	for i := range files {
		files[i].onlySettings = true
	}
	return files
}

func (s *start) noteMistakes(cfg *Config, cause error) {
	o := cfg.Origin
	o.Mistakes = strings.Split(strings.TrimSpace(cause.Error()), "\n")
	o.First = FirstOf(cause)
	o.Unrecorded = !s.recorded
}
