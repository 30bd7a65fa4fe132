package config

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"muster/catalog"
	"muster/catalog/local"
	"muster/catalog/pkg/decode"
)

// Origin says which files a configuration comes from.
type Origin struct {
	// Files are the files in use. After [Start], last accepted versions stand in for some of them.
	Files *Files
	// Mistakes are those in service files with which the agent has started.
	Mistakes []string
	// FirstPlace is where the first of Mistakes is; see [PlaceOf].
	FirstPlace string
	// Unrecorded is set if there are Mistakes, and no accepted versions were found. Services may be missing then.
	Unrecorded bool

	services, checks claims    // where each ID is defined
	fallback         *fallback // nil if the files are used as they are
}

// Start loads the configuration for the start of an agent. If the agent has run before, a mistake in a service file does
// not stop it: that file's last accepted version stands in, or nothing if the file is new. A service file that has
// become empty is wrong too, because a write to a full disk leaves one.
//
// A service file has only services and checks. A mistake in any other file is an error, because its settings may
// restrict access. So is a mistake in a file that could be either.
func Start(load Loader, files *Files) (Config, error) {
	cfg, err := load(files)
	var f *fallback
	if refused, is := errors.AsType[*refusal](err); is {
		f = newFallback(files, refused.dataDir, refused.strict)
	} else if err == nil && slices.ContainsFunc(files.list, configFile.isEmpty) {
		f = newFallback(files, cfg.DataDir, cfg.StrictServiceFiles)
	}
	if f == nil {
		return cfg, err
	}
	if emptied := f.emptied(); len(emptied) > 0 {
		if err = errors.Join(err, emptied.Err()); !f.avoid(emptied) {
			return Config{}, err
		}
	}
	if err == nil {
		return cfg, nil
	}
	if cfg, ok := f.resolve(load); ok {
		return cfg, nil
	}
	return Config{}, err
}

// Admit gives the definitions of a starting agent to its store, which finds some mistakes that only it can know. Admit
// handles them as [Start] does, and changes c to match.
func (c *Config) Admit(load Loader, store *local.Store) error {
	for {
		give := store.LoadConfig
		if c.Origin != nil && len(c.Origin.Mistakes) > 0 {
			give = store.LoadIncompleteConfig
		}
		_, err := give(c.Services, c.Checks)
		refused, is := errors.AsType[*local.DefinitionError](err)
		if !is || c.Origin == nil {
			return err
		}
		at := c.Origin.services[refused.ServiceID]
		if refused.CheckID != "" {
			at = c.Origin.checks[refused.CheckID]
		}
		at.Key, at.Message = "", refused.Error()
		f := c.Origin.fallback
		if f == nil {
			f = newFallback(c.Origin.Files, c.DataDir, c.StrictServiceFiles)
		}
		if f == nil {
			return err
		}
		if !(refused.Orphan && f.dropOrphan(refused.CheckID, at)) && !f.avoid(decode.Problems{at}) {
			return err
		}
		next, ok := f.resolve(load)
		if !ok {
			return err
		}
		c.Services, c.Checks, c.Origin = next.Services, next.Checks, next.Origin
	}
}

// version says what is used of a file.
type version int

const (
	asItIs version = iota
	lastAccepted
	noDefinitions
)

// candidate is a file of a start with mistakes.
type candidate struct {
	configFile
	accepted    acceptedFile // zero if the file is new
	changed     bool
	serviceFile bool
	definitions bool // it shows services or checks
	looseChecks bool // it may have checks for the services of other files
	gaveChecks  bool // such checks may have left it
	vanished    bool // only its accepted version is left
	use         version

	lost, gained []string // names of services and checks, compared with the accepted version
}

func newCandidate(f configFile, accepted acceptedFile) *candidate {
	now, before := outlineOf(f.text), outlineOf([]byte(accepted.Text))
	c := &candidate{configFile: f, accepted: accepted, changed: !accepted.is(f)}
	c.definitions = now.hasDefinitions() || before.hasDefinitions()
	c.serviceFile = c.definitions && !accepted.Settings && !now.mayHaveSettings(before)
	c.looseChecks = now.hasLooseChecks() || before.hasLooseChecks()
	c.gaveChecks = c.changed && before.hasLooseChecks() || now.serviceChecks() < accepted.ServiceChecks
	c.lost, c.gained = before.namesBeyond(now), now.namesBeyond(before)
	return c
}

// mayHaveMovedTo reports whether definitions may have gone from c to a wrong file.
func (c *candidate) mayHaveMovedTo(wrong *candidate) bool {
	return c.vanished && wrong.accepted.Text == "" ||
		slices.ContainsFunc(c.lost, func(name string) bool { return slices.Contains(wrong.gained, name) })
}

// fallback looks for versions of the files with which an agent can start. It only ever moves a file to a later
// [version], so the search ends.
type fallback struct {
	read     *Files
	files    []*candidate
	byPath   map[string]*candidate
	recorded bool     // accepted versions were found
	orphans  []string // IDs of checks that are left out, because their service is missing
	mistakes []string
	first    decode.Problem // of the mistakes
}

// newFallback returns nil if every mistake stops the start.
func newFallback(read *Files, dataDir string, strict bool) *fallback {
	if dataDir == "" || strict {
		return nil
	}
	accepted, err := readAccepted(dataDir)
	if !hasRun(dataDir, err) {
		return nil
	}
	f := &fallback{read: read, byPath: map[string]*candidate{}, recorded: err == nil}
	var last []*candidate // of two files with the same ID, the later one is wrong
	for _, file := range read.list {
		c := f.byPath[file.path] // a file can be named twice
		if c == nil {
			c = newCandidate(file, accepted[absolute(file.path)])
			f.byPath[file.path] = c
		}
		if c.serviceFile && c.changed {
			last = append(last, c)
		} else {
			f.files = append(f.files, c)
		}
	}
	for _, file := range read.list {
		delete(accepted, absolute(file.path))
	}
	for _, path := range sortedKeys(accepted) {
		c := newCandidate(configFile{path: path}, accepted[path])
		c.vanished = true
		f.files, f.byPath[path] = append(f.files, c), c
	}
	f.files = append(f.files, last...)
	return f
}

func (f configFile) isEmpty() bool { return f.err == nil && len(bytes.TrimSpace(f.text)) == 0 }

// emptied returns a problem for each empty file that had services or checks.
func (f *fallback) emptied() (problems decode.Problems) {
	for _, c := range f.files {
		if c.serviceFile && !c.vanished && c.isEmpty() {
			problems = append(problems, decode.Problem{File: c.path, Message: "is empty, but had services or checks; restore it, or delete it"})
		}
	}
	return problems
}

// note records a mistake once.
func (f *fallback) note(p decode.Problem) {
	if len(f.mistakes) == 0 {
		f.first = p
	}
	if text := p.Error(); !slices.Contains(f.mistakes, text) {
		f.mistakes = append(f.mistakes, text)
	}
}

// holds reports whether a file is not used as it is. f may be nil.
func (f *fallback) holds(path string) bool { return f != nil && f.byPath[path].use != asItIs }

// resolve gives up changes until the files load.
func (f *fallback) resolve(load Loader) (Config, bool) {
	for {
		cfg, err := load(f.inUse())
		if refused, is := errors.AsType[*refusal](err); is && f.avoid(refused.problems) {
			continue
		}
		if err != nil {
			return Config{}, false
		}
		cfg.Checks = slices.DeleteFunc(cfg.Checks, func(c catalog.CheckDefinition) bool {
			return slices.Contains(f.orphans, c.Normalize().ID)
		})
		cfg.Origin.fallback, cfg.Origin.Unrecorded = f, !f.recorded
		cfg.Origin.Mistakes, cfg.Origin.FirstPlace = slices.Clone(f.mistakes), placeOf(f.first)
		return cfg, true
	}
}

func (f *fallback) inUse() *Files {
	var list []configFile
	for _, c := range f.files {
		switch {
		case c.use == asItIs && c.vanished:
		case c.use == asItIs:
			list = append(list, c.configFile)
		case !c.serviceFile:
			list = append(list, configFile{path: c.path, text: c.text, err: c.err, onlySettings: true})
		case c.use == lastAccepted:
			list = append(list, configFile{path: c.path, text: []byte(c.accepted.Text)})
		default:
			list = append(list, configFile{path: c.path})
		}
	}
	return f.read.with(list)
}

// avoid gives up as little as it can to get rid of some problems. It returns false if nothing is left to give up.
func (f *fallback) avoid(problems decode.Problems) bool {
	var wrong []*candidate
	for _, p := range problems {
		f.note(p)
		if c := f.byPath[p.File]; c != nil && c.serviceFile {
			wrong = append(wrong, c)
		}
	}
	if revert(wrong) {
		// The checks that are lost may be for a service that another file has added or changed, or come from another file.
		if slices.ContainsFunc(wrong, func(c *candidate) bool { return c.looseChecks }) ||
			slices.ContainsFunc(f.files, func(c *candidate) bool { return c.gaveChecks }) {
			return f.revertAll()
		}
		revert(slices.DeleteFunc(slices.Clone(f.files), func(c *candidate) bool { return !slices.ContainsFunc(wrong, c.mayHaveMovedTo) }))
		return true
	}
	// A change can also make another file wrong. For example, a service takes the name of a record.
	return revert(f.files) || drop(wrong)
}

// revert goes back to the last accepted version of service files, and reports whether any had changed.
func revert(files []*candidate) (done bool) {
	for _, c := range files {
		if c.serviceFile && c.changed && c.use == asItIs {
			c.use, done = lastAccepted, true
		}
	}
	return done
}

// revertAll gives up all changed definitions. A file with settings has no saved version, so it loses all of its own.
// revertAll returns false if a service would lose a check in that way.
func (f *fallback) revertAll() bool {
	revert(f.files)
	for _, c := range f.files {
		if c.changed && c.accepted.ServiceChecks > 0 {
			return false
		}
		if c.changed && c.definitions && !c.serviceFile {
			c.use = noDefinitions
		}
	}
	return true
}

// drop leaves out service files that are wrong even as they were accepted, unless other files need their checks.
func drop(files []*candidate) (done bool) {
	for _, c := range files {
		if !c.looseChecks && c.use != noDefinitions {
			c.use, done = noDefinitions, true
		}
	}
	return done
}

// dropOrphan leaves out a check that was accepted before, and whose service is missing now. In a changed file, the
// service's ID may be a typo instead.
func (f *fallback) dropOrphan(id string, at decode.Problem) bool {
	c := f.byPath[at.File]
	if c == nil || c.changed && c.use == asItIs || !c.serviceFile && len(f.mistakes) == 0 || slices.Contains(f.orphans, id) {
		return false
	}
	f.orphans = append(f.orphans, id)
	f.note(at)
	return true
}

// Substitutes says for each file that is not used as it is what the agent uses instead.
func (o *Origin) Substitutes() (lines []string) {
	if o.fallback == nil {
		return nil
	}
	for _, c := range o.fallback.files {
		switch {
		case c.use == lastAccepted && c.vanished:
			lines = append(lines, fmt.Sprintf("%s is gone, but a wrong file may replace it: the agent uses its last accepted services and checks", c.path))
		case c.use == lastAccepted && c.accepted.Text != "":
			lines = append(lines, fmt.Sprintf("%s: the agent uses its last accepted services and checks", c.path))
		case c.use != asItIs:
			lines = append(lines, fmt.Sprintf("%s: the agent uses none of its services and checks", c.path))
		}
	}
	return lines
}
