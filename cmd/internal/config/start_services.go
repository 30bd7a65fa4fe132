package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog/pkg/decode"
)

// This file chooses the services and checks of a start at which a file is wrong.

// useDefinitions gives a configuration the services and checks of the right files, and the accepted versions of those
// that a wrong file affects. With keepAll, it takes only accepted versions. record has the settings that the agent saves
// when it runs. It returns false if the accepted versions are not known.
func (s *start) useDefinitions(cfg *Config, record accepted, keepAll bool) bool {
	former, known := s.filesOf(s.saved.Definitions)
	if !known {
		return false
	}

	before := unitsIn(former...)
	for _, id := range s.saved.Deleted {
		delete(before, unitID{Service: id})
	}
	now := unitsIn(s.files.list...)
	held := affectedBy(s.wrongFiles(), former, before, now)

	var right []configFile
	if !keepAll {
		right = s.filesExcept(s.wrongFiles())
	}
	fresh := unitsIn(right...)
	kept := units{}
	keep := func(id unitID) {
		delete(fresh, id)
		u, had := before[id]
		deleted := u.service != nil && now[id].service == nil && !held[id].hidden
		if had && !deleted {
			kept[id] = u
		}
	}

	for id := range held {
		keep(id)
	}
	if keepAll {
		for id := range before {
			keep(id)
		}
	}

	// The mixture may not run, as when a check has lost its service, or scripts are off now. A present version then gives
	// way to the accepted one, and an accepted one is left out.
	for {
		all := maps.Clone(fresh)
		maps.Copy(all, kept)
		refused := all.putInto(cfg)
		if len(refused) == 0 {
			break
		}

		i := slices.IndexFunc(refused, fresh.has)
		switch {
		case i >= 0:
			keep(refused[i])
		case refused[0].NodeCheck != "": // it counts for all services
			clear(fresh)
			maps.DeleteFunc(kept, func(id unitID, _ unit) bool { return id == refused[0] || id.Service != "" })
		default:
			delete(kept, refused[0])
		}
	}

	cfg.Origin.Substitutes = substitutes(now, fresh, kept)
	s.recordDefinitions(&record, right, fresh, kept)
	cfg.Origin.record = &record
	cfg.Origin.Files = s.inUse(record)
	return true
}

// substitutes tells the operator which services do not run as the files define them.
func substitutes(now, fresh, kept units) []string {
	lines := []string{"the agent uses the last accepted services and checks in place of the wrong ones"}
	for _, id := range now.sortedIDs() {
		if s := now[id].service; s != nil && id.Service != "" && !fresh.has(id) {
			fate := "is left out"
			if kept.has(id) {
				fate = "stays as last accepted"
			}
			lines = append(lines, fmt.Sprintf("%s: service %q %s until the mistakes are corrected", s.at, id.Service, fate))
		}
	}
	return lines
}

// affected holds the units that stay as last accepted. A new one among them waits.
type affected map[unitID]struct {
	// hidden is set if the service may still be meant when no file seems to define it. Otherwise it is deleted then.
	hidden bool
}

func (a affected) add(id unitID, hidden bool) {
	effect := a[id]
	effect.hidden = effect.hidden || hidden
	a[id] = effect
}

// affectedBy returns the units that wrong files have defined or checked, or have begun to name.
func affectedBy(wrongFiles, former []configFile, before, now units) affected {
	a := affected{}
	hasNewChecks := false
	for _, wrong := range wrongFiles {
		gained := namesIn(wrong.text)
		versions := []configFile{wrong}
		for _, was := range former {
			if !hides(wrong, absolute(was.path)) {
				continue
			}

			versions = append(versions, configFile{path: was.path, text: was.text})
			for name, isOwn := range namesIn(was.text) {
				if gained[name] == isOwn {
					delete(gained, name)
				}
			}
		}

		for id, u := range unitsIn(versions...) {
			a.add(id, u.service != nil)
		}
		for _, id := range slices.Concat(before.sortedIDs(), now.sortedIDs()) {
			if isOwn, named := gained[decode.Fold(cmp.Or(id.Service, id.NodeCheck))]; named {
				a.add(id, isOwn)
			}
		}

		isNew := len(versions) == 1
		if showsLooseChecks(wrong.text) && (isNew || len(gained) > 0) {
			hasNewChecks = true
		}
	}

	a.addRenamed(before, now)
	if hasNewChecks {
		a.addUnchecked(before, now)
	}
	return a
}

// addUnchecked adds the units that have lost a check, and the new services without one. A new check in a wrong file may
// be for any of them, because its service_id may be cut off or mistyped.
func (a affected) addUnchecked(before, now units) {
	for id, was := range before {
		if len(now[id].allChecks()) < len(was.allChecks()) {
			a.add(id, false)
		}
	}
	for id, u := range now {
		if !before.has(id) && len(u.allChecks()) == 0 {
			a.add(id, false)
		}
	}
}

// addRenamed adds both IDs of a service that has got another one, while its check still has the former. That check
// may be in a wrong file.
func (a affected) addRenamed(before, now units) {
	for _, id := range slices.AppendSeq(now.sortedIDs(), maps.Keys(a)) {
		if id.Service == "" || now[id].service != nil || a[id].hidden {
			continue
		}

		name := id.Service
		if was := before[id].service; was != nil {
			name = was.def.Name
		}
		for newID, other := range now {
			if other.service != nil && other.service.def.Name == name && !before.has(newID) {
				a.add(newID, false)
				a.add(id, true)
			}
		}
	}
}

// hides reports whether a wrong file keeps anybody from knowing what a path holds. It may be a directory.
func hides(wrong configFile, path string) bool {
	return strings.HasPrefix(path+"/", absolute(wrong.path)+"/")
}

// recordDefinitions writes into a record which units run: fresh ones from the right files, and kept ones as accepted.
func (s *start) recordDefinitions(record *accepted, right []configFile, fresh, kept units) {
	record.Definitions = nil
	absent := map[string]bool{}

	add := func(version acceptedFile, running units, evenIfUnused bool) {
		files, _ := s.filesOf([]acceptedFile{version}) // its text is known, or has just been read
		inFile := unitsIn(configFile{path: version.Path, text: files[0].text})

		version.Unused = slices.DeleteFunc(inFile.sortedIDs(), func(id unitID) bool {
			return running.has(id) && !slices.Contains(version.Unused, id)
		})
		if len(version.Unused) == len(inFile) && !evenIfUnused {
			return
		}

		record.Definitions = append(record.Definitions, version)
		for _, id := range version.Unused {
			if id.Service != "" && !fresh.has(id) && !kept.has(id) {
				absent[id.Service] = true
			}
		}
	}

	// Each present file keeps a version, so that a later start knows what it has held.
	for _, version := range s.saved.Definitions {
		f, exists := s.now[version.Path]
		add(version, kept, exists && !isAmong(f, right))
	}
	for _, version := range acceptedOf(s.files.with(right), false).Definitions {
		add(version, fresh, true)
	}
	record.Deleted = sortedKeys(absent)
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
