package local

import (
	"os"
	"path/filepath"

	"muster/catalog"
)

// Vet returns the error that LoadConfig would give at the start of a store with a directory. It writes nothing, so another
// process may be using that directory.
func Vet(dir string, services []catalog.ServiceDefinition, checks []catalog.CheckDefinition) error {
	s, err := New(Config{Node: func() catalog.Node { return catalog.Node{} }})
	if err != nil {
		return err
	}
	wanted, err := s.admitConfig(services, checks)
	if err != nil {
		return err
	}

	// A check in a file may be for a service that was registered over HTTP.
	e := s.table.edit()
	for _, c := range wanted.checks {
		id := c.def.ServiceID
		if id == "" || wanted.services[id] != nil {
			continue
		}
		if def := savedService(dir, id); def != nil {
			e.putService(&service{def: withoutChecks(*def), from: fromHTTP})
		}
	}

	return e.load(wanted)
}

// savedService returns nil if a start would not restore the service. The start reports a damaged file.
func savedService(dir, id string) *catalog.ServiceDefinition {
	if dir == "" {
		return nil
	}
	data, err := os.ReadFile(fileOf(filepath.Join(dir, "services"), id))
	if err != nil {
		return nil
	}
	r, err := decodeRecord(data)
	if err != nil {
		return nil
	}
	return r.Service
}

// Refused lists the definitions that an error of [Vet] or LoadConfig names.
func Refused(err error) []*DefinitionError {
	switch e := err.(type) {
	case *DefinitionError:
		return []*DefinitionError{e}
	case interface{ Unwrap() error }:
		return Refused(e.Unwrap())
	case interface{ Unwrap() []error }:
		var all []*DefinitionError
		for _, part := range e.Unwrap() {
			all = append(all, Refused(part)...)
		}
		return all
	}
	return nil
}
