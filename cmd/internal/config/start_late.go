package config

import "slices"

// Arrival waits for files that an agent could not read at its start, such as a token file that comes late at boot.
type Arrival struct {
	origin *Origin
	seen   *Files
	tried  bool // seen does not load
}

// NewArrival returns nil if the start of a configuration has missed no file.
func NewArrival(cfg *Config) *Arrival {
	o := cfg.Origin
	if o == nil || o.found == nil {
		return nil
	}
	if len(o.missingCerts) == 0 && !slices.ContainsFunc(o.found.list, configFile.isMissing) {
		return nil
	}
	return &Arrival{origin: o, seen: o.found}
}

func (f configFile) isMissing() bool { return f.err != nil && f.err != errEmptied }

// Look returns the configuration of the present files, once the missing ones are there and no other has changed. An edit
// may be unfinished, so it waits for a reload. A file must be the same at two looks, because its writer may be at work.
func (a *Arrival) Look(load Loader) (Config, bool) {
	last := a.seen
	a.seen = last.Again()
	if len(a.seen.Changed(last)) > 0 {
		a.tried = false
		return Config{}, false
	}
	if a.tried || !a.isComplete() {
		return Config{}, false
	}

	cfg, err := Start(load, a.seen)
	a.tried = err != nil
	return cfg, err == nil && cfg.StartCerts().Check() == nil
}

// isComplete reports whether all missing files have come, and nothing else has changed.
func (a *Arrival) isComplete() bool {
	o := a.origin
	if slices.ContainsFunc(ReadFiles(o.missingCerts).list, configFile.isMissing) {
		return false
	}

	changed := a.seen.Changed(o.found)
	for _, missing := range o.found.list {
		if !missing.isMissing() {
			continue
		}

		// A directory comes before its files, so it needs at least one, and all that the agent has run with.
		isElsewhere := func(f configFile) bool { return !hides(missing, absolute(f.path)) }
		came := slices.DeleteFunc(slices.Clone(a.seen.list), isElsewhere)
		if len(came) == 0 || slices.ContainsFunc(came, func(f configFile) bool { return isBlank(f.text) }) {
			return false
		}
		for _, f := range o.Files.list {
			if !isElsewhere(f) && !isAmong(f, came) {
				return false
			}
		}

		changed = slices.DeleteFunc(changed, func(path string) bool { return hides(missing, absolute(path)) })
	}
	return len(changed) == 0
}
