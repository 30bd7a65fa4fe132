package config

import (
	"slices"

	"muster/catalog"
)

// Ready returns the files to use while some are being written. Those in busy stay as they are in running. So do those in
// unsettled that have lost settings. ok is false if such a file is missing, because its place in the order is unknown.
func (f *Files) Ready(running *Files, busy, unsettled []string) (ready *Files, ok bool) {
	before, now := running.byPath(), f.byPath()
	for _, path := range unsettled {
		if _, exists := now[path]; !exists && outlineOf(before[path].text).hasSettings() {
			return nil, false
		}
	}
	var list []configFile
	for _, file := range f.list {
		was, known := before[file.path]
		waits := slices.Contains(busy, file.path) || slices.Contains(unsettled, file.path) && losesSettings(was, file)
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
	before := outlineOf(was.text)
	if !before.hasSettings() {
		return false
	}
	left := outlineOf(now.text).counts()
	for key, n := range before.counts() {
		if left[key] < n {
			return true
		}
	}
	return false
}

// KeepDefinitions adds the services and checks that running has from some files, if c lacks them. A service that has
// lost a check stays as it was. It reports whether there were any. Both configurations have an Origin.
func (c *Config) KeepDefinitions(running *Config, files []string) (kept bool) {
	keep := func(id string, before, now claims) bool {
		if _, defined := now[id]; defined || !slices.Contains(files, before[id].File) {
			return false
		}
		now[id], kept = before[id], true
		return true
	}
	index := map[string]int{}
	for i, s := range c.Services {
		index[s.Normalize().ID] = i
	}
	isGone := func(k catalog.CheckDefinition) bool {
		_, defined := c.Origin.checks[k.ID]
		return !defined
	}
	for _, s := range running.Services {
		was := s.Normalize()
		switch i, defined := index[was.ID]; {
		case keep(was.ID, running.Origin.services, c.Origin.services):
			c.Services = append(c.Services, s)
		case defined && slices.Contains(files, running.Origin.services[was.ID].File) &&
			len(c.Services[i].Normalize().Checks) < len(was.Checks) && slices.ContainsFunc(was.Checks, isGone):
			c.Services[i], kept = s, true
		}
	}
	for _, k := range running.Checks {
		if keep(k.Normalize().ID, running.Origin.checks, c.Origin.checks) {
			c.Checks = append(c.Checks, k)
		}
	}
	return kept
}
