package health

import (
	"iter"
	"slices"
	"strings"

	"muster/catalog"
)

// TagMatcher returns the filter for a name's tag part. If any instance, healthy or not, has the whole part as one tag,
// that tag is required. Otherwise each label is a required tag. An empty part matches all instances.
func TagMatcher(entries []catalog.Entry, tag string) func(*catalog.Instance) bool {
	if tag == "" {
		return func(*catalog.Instance) bool { return true }
	}
	whole := func(i *catalog.Instance) bool { return hasSelector(i, tag) }
	if strings.IndexByte(tag, '.') < 0 ||
		slices.ContainsFunc(entries, func(e catalog.Entry) bool { return whole(e.Instance) }) {
		return whole
	}
	all := strings.Split(tag, ".")
	return func(i *catalog.Instance) bool {
		return !slices.ContainsFunc(all, func(t string) bool { return !i.HasTag(t) })
	}
}

// portKeyword selects a named port in the position of a tag: PORT.port.SERVICE.service.
const portKeyword = ".port"

// Selectors yields what can select an instance left of its service's name: its tags, and its named ports as NAME.port.
func Selectors(i *catalog.Instance) iter.Seq[string] {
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
	return i.HasTag(selector) || PortOf(i, selector) != 0
}

// PortOf returns the port that a selector names, or 0.
func PortOf(i *catalog.Instance, selector string) int {
	if len(i.Ports) == 0 {
		return 0
	}
	name, ok := strings.CutSuffix(catalog.Fold(selector), portKeyword)
	if !ok {
		return 0
	}
	return i.NamedPort(name)
}
