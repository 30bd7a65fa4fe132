package docker

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"muster/catalog/source"
)

// Problem says why a container is not registered as its labels ask.
type Problem struct {
	Services []string // the names under which somebody would look for it. Without any, only the log has the problem
	Err      error
}

func (p *Problem) Error() string { return p.Err.Error() }

func (p *Problem) Unwrap() error { return p.Err }

// problemAt returns a problem of one port.
func (c *candidate) problemAt(p port, err error) *Problem {
	problem := &Problem{Err: fmt.Errorf("container %s, port %d: %w", c.name(), p.containerPort, err)}
	if _, isPrivate := errors.AsType[*privatePortError](err); !isPrivate { // those have a report of their own
		problem.Services = []string{c.nameAt(p), c.public.forPort(p.containerPort).values["name"]}
	}
	return problem
}

// notesOf returns the problems that `muster why` and `muster doctor` show.
func notesOf(problems []error) (notes []source.Note) {
	for _, err := range problems {
		if p, is := errors.AsType[*Problem](err); is && len(p.Services) > 0 {
			notes = append(notes, source.Note{Services: p.Services, Text: p.Error()})
		}
	}
	return notes
}

// unusedDefinitions returns a problem for each definition that applies to no service. One that cannot be read may be
// what would have named a service.
func (c *candidate) unusedDefinitions() (problems []error) {
	for _, number := range slices.Sorted(maps.Keys(c.definitions)) {
		d := c.definitions[number]
		isFor := func(p port) bool { return c.definitionAt(p) == d }
		isUsed := func(p port) bool { return isFor(p) && c.nameAt(p) != "" }

		var err error
		switch {
		case d.err != nil && !slices.ContainsFunc(c.ports, isUsed):
			err = d.err
		case number != "" && len(c.ports) > 0 && !slices.ContainsFunc(c.ports, isFor):
			err = fmt.Errorf("%s is ignored, because no such port is published. Name the port inside the container", d.label)
		default:
			continue
		}

		name := cmp.Or(d.Name, c.public.forPort(0).values["name"], c.baseName())
		problems = append(problems, &Problem{Services: []string{name}, Err: fmt.Errorf("container %s: %w", c.name(), err)})
	}
	return problems
}
