package config

import (
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/local"
	"muster/catalog/pkg/decode"
)

// This file chooses the services and checks of a start at which a file is wrong.

// withOtherFiles returns the configuration in which only the wrong files go back to their accepted versions. That is
// safe only if no check and no service can have been lost with them.
func (s *start) withOtherFiles() (Config, bool) {
	wrong := s.wrongFiles()
	if len(s.saved.Deleted) > 0 || slices.ContainsFunc(wrong, mayCheckOthers) {
		return Config{}, false
	}

	var list []configFile
	for _, f := range s.files.list {
		was, had := s.definitions.of(f)
		_, hadSettings := s.settings.of(f)
		switch {
		case !isAmong(f, wrong):
			list = append(list, f)
		case hadSettings || !was.isKnown():
			return Config{}, false
		case had:
			list = append(list, configFile{path: f.path, text: []byte(was.Text)})
		}
	}

	cfg, err := s.loadAndVet(s.files.with(list))
	before, known := s.acceptedDefinitions()
	if err != nil || !known {
		return Config{}, false
	}

	has := countChecks(cfg.Services, cfg.Checks)
	deleted := s.deleted(before)
	for id, had := range countChecks(before.services, before.checks) {
		n, defined := has[id]
		if !deleted[id] && (!defined || n < had) {
			return Config{}, false
		}
	}
	return cfg, true
}

// useAcceptedDefinitions gives a configuration of settings the last accepted services and checks. record is what the
// agent saves when it runs. It returns false if those are not known.
func (s *start) useAcceptedDefinitions(cfg *Config, record accepted) bool {
	d, known := s.acceptedDefinitions()
	if !known {
		return false
	}

	deleted := s.deleted(d)
	record.Deleted = sortedKeys(deleted)
	d.drop(deleted, nil)

	// Settings that turn scripts off apply. A service must not run without its check then.
	if !cfg.EnableScriptChecks && !cfg.EnableLocalScriptChecks {
		d.dropRefused(d.scripts())
	}

	// An accepted check may have lost a service that came over HTTP.
	for {
		cfg.Services = d.services
		cfg.Checks = d.checks
		err := cfg.vetDefinitions()
		if err == nil {
			break
		}
		if !d.dropRefused(local.Refused(err)) {
			return false
		}
	}

	o := cfg.Origin
	o.services = d.serviceFiles
	o.checks = d.checkFiles
	o.record = &record
	o.Files = s.inUse(record)
	return true
}

// inUse returns the versions in a record as one reading, so that the files which differ from it show as changed.
func (s *start) inUse(record accepted) *Files {
	var list []configFile
	seen := map[string]bool{}
	files, _ := s.filesOf(slices.Concat(record.Settings, record.Definitions)) // both have been loaded
	for _, f := range files {
		if !seen[f.path] {
			list = append(list, f)
		}
		seen[f.path] = true
	}

	for _, f := range s.files.list {
		if f.err == nil && f.isEmpty() && !seen[f.path] {
			list = append(list, f)
		}
	}
	return s.files.with(list)
}

// definitions are the services and checks of some files.
type definitions struct {
	services []catalog.ServiceDefinition
	checks   []catalog.CheckDefinition
	// The files that define them, by ID.
	serviceFiles, checkFiles claims
}

// definitionsIn reads the services and checks of files, and ignores all mistakes.
func definitionsIn(files *Files) definitions {
	d := definitions{serviceFiles: claims{}, checkFiles: claims{}}
	isNew := func(in claims, id string, s *source) bool {
		_, repeats := in[id]
		if !repeats {
			in[id] = decode.Problem{File: s.pos.File()}
		}
		return !repeats
	}

	for _, s := range builderOf(LoadOptions{}, files).sources {
		for _, p := range s.services() {
			if isNew(d.serviceFiles, p.def.Normalize().ID, s) {
				d.services = append(d.services, p.def)
			}
		}
		for _, p := range s.checks() {
			if isNew(d.checkFiles, p.def.Normalize().ID, s) {
				d.checks = append(d.checks, p.def)
			}
		}
	}
	return d
}

func (s *start) acceptedDefinitions() (d definitions, known bool) {
	files, known := s.filesOf(s.saved.Definitions)
	return definitionsIn(s.files.with(files)), known
}

// deleted returns the IDs of the accepted services that the operator has deleted.
//
// A service is not deleted while its own file is wrong. It has only moved if a wrong file has gained its name. And it is
// in the middle of a change of its ID if a check still has the old one.
func (s *start) deleted(before definitions) map[string]bool {
	wrong := s.wrongFiles()
	now := definitionsIn(s.files)

	gained := map[string]bool{}
	for _, f := range wrong {
		was, _ := s.definitions.of(f)
		had := namesIn([]byte(was.Text))
		for _, name := range namesIn(f.text) {
			gained[name] = gained[name] || !slices.Contains(had, name)
		}
	}

	hasCheck := map[string]bool{}
	for _, def := range now.checks {
		hasCheck[def.ServiceID] = true
	}
	hasNewID := map[string]bool{}
	for _, def := range now.services {
		_, isOld := before.serviceFiles[def.Normalize().ID]
		hasNewID[def.Name] = hasNewID[def.Name] || !isOld
	}

	deleted := map[string]bool{}
	for _, def := range before.services {
		id := def.Normalize().ID
		file := absolute(before.serviceFiles[id].File)
		_, defined := now.serviceFiles[id]
		hidden := slices.ContainsFunc(wrong, func(f configFile) bool { return hides(f, file) })

		switch {
		case slices.Contains(s.saved.Deleted, id): // a new service with its ID is not the accepted one
			deleted[id] = true
		case defined:
		case hidden, gained[decode.Fold(id)], gained[decode.Fold(def.Name)]:
		case hasCheck[id] && hasNewID[def.Name]:
		default:
			deleted[id] = true
		}
	}
	return deleted
}

// hides reports whether a wrong file keeps anybody from knowing what a path defines. It may be a directory.
func hides(wrong configFile, path string) bool {
	return strings.HasPrefix(path+"/", absolute(wrong.path)+"/")
}

// drop removes some services with their checks, and some other checks.
func (d *definitions) drop(services, checks map[string]bool) {
	d.services = slices.DeleteFunc(d.services, func(def catalog.ServiceDefinition) bool {
		return services[def.Normalize().ID]
	})
	d.checks = slices.DeleteFunc(d.checks, func(def catalog.CheckDefinition) bool {
		return checks[def.Normalize().ID] || services[def.ServiceID]
	})
}

// scripts lists the definitions that run a program.
func (d *definitions) scripts() []*local.DefinitionError {
	isScript := func(c catalog.CheckDefinition) bool { return c.Kind() == catalog.KindScript }

	var found []*local.DefinitionError
	for _, def := range d.services {
		if def = def.Normalize(); slices.ContainsFunc(def.Checks, isScript) {
			found = append(found, &local.DefinitionError{ServiceID: def.ID})
		}
	}
	for _, def := range d.checks {
		if isScript(def) {
			found = append(found, &local.DefinitionError{CheckID: def.Normalize().ID})
		}
	}
	return found
}

// dropRefused removes refused definitions, and the services that would lack a check. It reports whether there were any.
func (d *definitions) dropRefused(refused []*local.DefinitionError) bool {
	services := map[string]bool{}
	checks := map[string]bool{}
	for _, r := range refused {
		if r.CheckID == "" {
			services[r.ServiceID] = true
		} else {
			checks[r.CheckID] = true
		}
	}

	for _, def := range d.checks {
		switch {
		case !checks[def.Normalize().ID]:
		case def.ServiceID != "":
			services[def.ServiceID] = true
		default: // a check of the node counts for all its services
			for id := range d.serviceFiles {
				services[id] = true
			}
		}
	}

	before := len(d.services) + len(d.checks)
	d.drop(services, checks)
	return len(d.services)+len(d.checks) < before
}

// countChecks says for each service how many checks decide about it.
func countChecks(services []catalog.ServiceDefinition, checks []catalog.CheckDefinition) map[string]int {
	loose := map[string]int{}
	for _, def := range checks {
		loose[def.ServiceID]++
	}

	counts := make(map[string]int, len(services))
	for _, def := range services {
		def = def.Normalize()
		counts[def.ID] = len(def.Checks) + loose[def.ID] + loose[""]
	}
	return counts
}
