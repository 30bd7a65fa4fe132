package config

import (
	"cmp"
	"errors"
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

	services, checks claims     // where each ID is defined
	flags            string     // their hash
	enrolment        configFile // [EnrolmentFile] or its copy; may be zero
	ambiguities      []ambiguity

	found        *Files   // if there are Mistakes: the files as the start has found them
	missingCerts []string // and the certificates that it could not read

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
	sameFlags   bool     // the agent has run with them under its present flags
	saved       accepted // as it is on the disk
	settings    versions // of saved, with all texts that are known
	definitions versions
	now         map[string]configFile // by absolute path
}

func newStart(load Loader, files *Files) *start {
	files = files.with(files.list)
	files.forStart = true

	s := &start{load: load, files: files, now: map[string]configFile{}}
	s.cfg, s.err = s.loadAndVet(files)

	refused, is := errors.AsType[*refusal](s.err)
	if !is {
		refused = s.cfg.refuse(nil)
	}
	s.dataDir = refused.dataDir
	if !hasRun(s.dataDir) {
		return s
	}

	for _, f := range files.list {
		s.now[absolute(f.path)] = f
	}
	saved, err := readAccepted(s.dataDir, files)
	s.saved = saved
	s.recorded = err == nil
	s.sameFlags = refused.flags == cmp.Or(saved.Flags, packagedFlags().flagsHash())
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
	s.lenient = !refused.strict && !(saved.Strict && s.wrongSettings() != "")
	return s
}

// result returns the configuration with the present settings.
func (s *start) result() (Config, error) {
	cfg, ok := s.cfg, s.err == nil
	if !ok {
		cfg, ok = s.withoutWrongServices()
	}
	if !ok {
		return Config{}, s.err
	}
	if cfg.ClosedHTTPS == nil {
		return cfg, nil
	}

	// A damaged certificate of HTTPS must not take DNS away. But if the settings name other files than before, they may
	// have a typo, and the former ones keep HTTPS open.
	refused := cfg.refuse(decode.Problems{*cfg.ClosedHTTPS})
	refused.missingCerts = []string{cfg.TLS.HTTPS.CertFile, cfg.TLS.HTTPS.KeyFile}
	if former, ok := s.withAcceptedSettings(refused); !s.lenient || (ok && former.ClosedHTTPS == nil) {
		return Config{}, refused
	}
	return cfg, nil
}

// refuse returns the error for mistakes in a configuration that loads.
func (c *Config) refuse(problems decode.Problems) *refusal {
	refused := &refusal{problems: problems, dataDir: c.DataDir, strict: c.StrictServiceFiles}
	if c.Origin != nil {
		refused.flags = c.Origin.flags
	}
	return refused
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

	refused := cfg.refuse(cfg.Origin.place(err))
	refused.byStore = true
	return Config{}, refused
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
	if refused, is := errors.AsType[*refusal](s.err); is {
		for _, path := range refused.clashing {
			named[path] = true
		}
	}

	return slices.DeleteFunc(slices.Clone(s.files.list), func(f configFile) bool { return !named[f.path] })
}

func isAmong(f configFile, files []configFile) bool {
	return slices.ContainsFunc(files, func(other configFile) bool { return absolute(other.path) == absolute(f.path) })
}

func (s *start) filesExcept(others []configFile) []configFile {
	return slices.DeleteFunc(slices.Clone(s.files.list), func(f configFile) bool { return isAmong(f, others) })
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
// settings for a service file leaves them out. So a file is none if it shows a guard, or a key that may have moved here
// from another file or from the flags.
func (s *start) isServiceFile(f configFile) bool {
	was, hadDefinitions := s.definitions.of(f)
	o := outlineOf(f.path, f.text)

	// In text that does not parse, any word may be a key.
	keys := f.text
	formerKeys := []byte(was.Text)
	if o.parses {
		keys = o.keyText()
		formerKeys = outlineOf(f.path, formerKeys).keyText()
	}

	mayHaveFlag := !s.sameFlags && showsNewSetting(keys, formerKeys)
	if showsGuard(keys) || s.showsLostSetting(keys) || mayHaveFlag {
		return false
	}

	if f.err == nil && o.parses {
		return o.isServiceFile()
	}

	if _, hadSettings := s.settings.of(f); hadSettings {
		return false
	}
	if hadDefinitions && (f.isEmpty() || outlineOf(f.path, []byte(was.Text)).hasDefinitions()) {
		return true
	}
	return beginsAsServiceFile(f.text)
}

// showsLostSetting reports whether a wrong file shows a key that a file of settings no longer has.
func (s *start) showsLostSetting(wrong []byte) bool {
	text := foldText(wrong)
	for path, was := range s.settings {
		now := s.now[path]
		hasCopy := filepath.Base(path) == EnrolmentFile && !now.isEnrolment() && isEnrolled(s.dataDir)
		if s.settings.has(now) || hasCopy {
			continue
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

	wrong := s.wrongFiles()
	right := s.filesExcept(s.suspects())
	for i, f := range right {
		right[i].onlySettings = isAmong(f, wrong)
	}
	cfg, err := s.load(s.files.with(right))
	if err != nil {
		return Config{}, false
	}

	record := accepted{Settings: acceptedOf(s.files.with(right), false).Settings}
	if !s.useDefinitions(&cfg, record, false) {
		return Config{}, false
	}

	s.noteMistakes(&cfg, s.err)
	return cfg, true
}

// withAcceptedSettings returns the configuration with which the agent has last run. cause is why the files failed.
//
// Former files with new flags are settings that nobody has written. If ACLs have moved from -hcl into a file with a typo,
// neither has them.
func (s *start) withAcceptedSettings(cause error) (Config, bool) {
	if !s.lenient || !s.recorded || !s.sameFlags || s.saved.Strict {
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
		cfg.ClosedHTTPS = started.ClosedHTTPS
	}

	// An operator empties the raft directory to let a server join anew, and removes bootstrap in the same step. If that
	// edit has a typo, the accepted settings would start a second cluster.
	founds := cfg.Bootstrap || cfg.BootstrapExpect > 0
	if cfg.DataDir != s.dataDir || (founds && !hasCommitted(s.dataDir)) {
		return Config{}, false
	}

	if !s.useDefinitions(&cfg, s.saved, true) {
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

		f := configFile{path: a.Path, text: []byte(a.Text), accepted: true, unused: a.Unused}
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
	o.found = s.files
	if refused, is := errors.AsType[*refusal](cause); is {
		o.missingCerts = refused.missingCerts
	}
}
