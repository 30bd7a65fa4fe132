package config

import (
	"cmp"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/local"
	"muster/catalog/pkg/decode"
)

// unitID names a [unit]. One field is set. The field names are JSON keys.
type unitID struct {
	Service   string `json:",omitempty"`
	NodeCheck string `json:",omitempty"`
}

// unit is a service with all its checks, or one check of the node. A start takes it as a whole, either from the present
// files or from the accepted ones. So no service runs with only a part of its checks.
type unit struct {
	service *located[catalog.ServiceDefinition] // nil if no file defines it; the place is a file's path
	checks  []located[catalog.CheckDefinition]  // those outside the service
}

func (u unit) allChecks() []catalog.CheckDefinition {
	var all []catalog.CheckDefinition
	if u.service != nil {
		all = append(all, u.service.def.Normalize().Checks...)
	}
	for _, c := range u.checks {
		all = append(all, c.def.Normalize())
	}
	return all
}

func (u unit) hasCheck(id string) bool {
	return slices.ContainsFunc(u.allChecks(), func(c catalog.CheckDefinition) bool { return c.ID == id })
}

func (u unit) hasScript() bool {
	return slices.ContainsFunc(u.allChecks(), func(c catalog.CheckDefinition) bool { return c.Kind() == catalog.KindScript })
}

type units map[unitID]unit

// unitsIn reads the services and checks of files, and ignores all mistakes. The first definition of an ID counts.
func unitsIn(files ...configFile) units {
	all := units{}
	for _, f := range files {
		b := newBuilder(LoadOptions{})
		b.decode(f.path, f.text)

		for _, p := range b.sources[0].services() {
			id := unitID{Service: p.def.Normalize().ID}
			if u := all[id]; u.service == nil && !slices.Contains(f.unused, id) {
				u.service = &located[catalog.ServiceDefinition]{f.path, p.def}
				all[id] = u
			}
		}

		for _, p := range b.sources[0].checks() {
			checkID := p.def.Normalize().ID
			id := unitID{Service: p.def.ServiceID}
			if id.Service == "" {
				id.NodeCheck = checkID
			}
			if u := all[id]; !u.hasCheck(checkID) && !slices.Contains(f.unused, id) {
				u.checks = append(u.checks, located[catalog.CheckDefinition]{f.path, p.def})
				all[id] = u
			}
		}
	}
	return all
}

func (all units) has(id unitID) bool {
	_, found := all[id]
	return found
}

func (all units) sortedIDs() []unitID {
	return slices.SortedFunc(maps.Keys(all), func(a, b unitID) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.NodeCheck, b.NodeCheck))
	})
}

// putInto makes the units the services and checks of a configuration. It returns those that cannot run with it.
func (all units) putInto(cfg *Config) (refused []unitID) {
	cfg.Services = nil
	cfg.Checks = nil
	cfg.Origin.services = claims{}
	cfg.Origin.checks = claims{}

	for _, id := range all.sortedIDs() {
		if s := all[id].service; s != nil {
			cfg.Services = append(cfg.Services, s.def)
			cfg.Origin.services[id.Service] = decode.Problem{File: s.at}
		}
		for _, c := range all[id].checks {
			cfg.Checks = append(cfg.Checks, c.def)
			cfg.Origin.checks[c.def.Normalize().ID] = decode.Problem{File: c.at}
		}
	}

	byStore := local.Refused(cfg.vetDefinitions())
	runsScripts := cfg.EnableScriptChecks || cfg.EnableLocalScriptChecks
	for _, id := range all.sortedIDs() {
		u := all[id]
		isNamed := func(r *local.DefinitionError) bool {
			return u.hasCheck(r.CheckID) || id == unitID{Service: r.ServiceID}
		}
		if slices.ContainsFunc(byStore, isNamed) || (u.hasScript() && !runsScripts) {
			refused = append(refused, id)
		}
	}
	return refused
}
