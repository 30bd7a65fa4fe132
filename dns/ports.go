package dns

import (
	"iter"
	"strings"

	"muster/catalog"
)

// portKeyword selects a named port in the position of a tag: PORT.port.SERVICE.service.
const portKeyword = ".port"

// selectors yields what can select an instance left of its service's name: its tags, and its named ports as NAME.port.
func selectors(i *catalog.Instance) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, tag := range i.Tags {
			if !yield(tag) {
				return
			}
		}
		for _, p := range i.Ports {
			if !yield(p.Name + portKeyword) {
				return
			}
		}
	}
}

func hasSelector(i *catalog.Instance, selector string) bool {
	return i.HasTag(selector) || portOf(i, selector) != 0
}

// portOf returns the port that a selector names, or 0.
func portOf(i *catalog.Instance, selector string) int {
	if len(i.Ports) == 0 {
		return 0
	}
	name, ok := strings.CutSuffix(catalog.Fold(selector), portKeyword)
	if !ok {
		return 0
	}
	return i.NamedPort(name)
}

// useNamedPort replaces the candidates' ports by the one that a selector names.
func useNamedPort(live []candidate, selector string) {
	for n := range live {
		port := portOf(live[n].Instance, selector)
		if port == 0 || port == live[n].Instance.Port {
			continue
		}
		e, i := *live[n].Entry, *live[n].Instance
		i.Port, e.Instance = port, &i
		live[n].Entry = &e
	}
}
