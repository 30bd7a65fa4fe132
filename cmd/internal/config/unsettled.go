package config

import (
	"slices"

	"muster/catalog"
)

// Unsettled reports whether a file has lost an entry so lately that a script may only be rewriting it. The entry is
// "settings", or the kind and ID of a definition.
type Unsettled func(path, entry string) bool

// Ready returns the files to use while some are being written. Those in busy stay as they are in running. So do unsettled
// ones that are empty or have lost settings. ok is false if such a file is missing, because its place in the order is
// unknown.
func (f *Files) Ready(running *Files, busy []string, unsettled Unsettled) (ready *Files, ok bool) {
	before := running.byPath()
	now := f.byPath()
	for path, was := range before {
		if _, exists := now[path]; !exists && losesSettings(was, configFile{}) && unsettled(path, "settings") {
			return nil, false
		}
	}

	var list []configFile
	for _, file := range f.list {
		was, known := before[file.path]
		incomplete := known && !was.equal(file) && (file.isEmpty() || losesSettings(was, file))
		waits := (incomplete && unsettled(file.path, "settings")) || slices.Contains(busy, file.path)

		switch {
		case !waits:
			list = append(list, file)
		case known:
			list = append(list, was)
		}
	}
	return f.with(list), true
}

// losesSettings reports whether a file with settings lacks a key that it had.
func losesSettings(was, now configFile) bool {
	before := outlineOf(was.path, was.text)
	if !before.hasSettings() {
		return false
	}

	left := map[string]int{}
	for _, key := range outlineOf(now.path, now.text).keys {
		left[key]++
	}
	for _, key := range before.keys {
		left[key]--
		if left[key] < 0 {
			return true
		}
	}
	return false
}

// KeepDefinitions adds the unsettled services and checks of running that c lacks. A service that has lost a check stays
// as it was. It reports whether there were any. Both configurations have an Origin.
func (c *Config) KeepDefinitions(running *Config, unsettled Unsettled) (kept bool) {
	keep := func(kind, id string, before, now claims) bool {
		if _, defined := now[id]; defined || !unsettled(before[id].File, kind+" "+id) {
			return false
		}
		now[id] = before[id]
		kept = true
		return true
	}
	isGone := func(k catalog.CheckDefinition) bool {
		_, defined := c.Origin.checks[k.ID]
		return !defined
	}

	index := map[string]int{}
	for i, s := range c.Services {
		index[s.Normalize().ID] = i
	}
	for _, s := range running.Services {
		was := s.Normalize()
		i, defined := index[was.ID]
		lostCheck := defined && len(c.Services[i].Normalize().Checks) < len(was.Checks) && slices.ContainsFunc(was.Checks, isGone)

		switch {
		case keep("service", was.ID, running.Origin.services, c.Origin.services):
			c.Services = append(c.Services, s)
		case lostCheck && unsettled(running.Origin.services[was.ID].File, "checks of "+was.ID):
			c.Services[i] = s
			kept = true
		}
	}

	for _, k := range running.Checks {
		if keep("check", k.Normalize().ID, running.Origin.checks, c.Origin.checks) {
			c.Checks = append(c.Checks, k)
		}
	}
	return kept
}
