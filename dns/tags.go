package dns

import (
	"slices"
	"strings"

	"muster/catalog"
)

// tagMatcher returns the filter for a name's tag part. If any instance, healthy or not, has the whole part as one tag,
// that tag is required. Otherwise each label is a required tag. An empty part matches all instances.
func tagMatcher(entries []catalog.Entry, tag string) func(*catalog.Instance) bool {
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
