package dns

import (
	"strings"

	"muster/catalog"
)

const (
	// tagSets is the number of services whose tags are cached, and maxTags the limit per service. Together they take at
	// most about 5 MiB.
	tagSets, maxTags = 64, 1024
)

// serviceTags caches the tags of services, so that a query with an unknown tag need not scan all instances.
type serviceTags struct{ sets [tagSets]*tagSet }

// tagSet holds the lower-case tags of all instances of a service, healthy or not.
type tagSet struct {
	service  string
	moment   catalog.Moment  // when changed was last checked
	changed  <-chan struct{} // closed when the service changes
	many     bool            // over maxTags; the maps are nil
	tags     map[string]struct{}
	suffixes map[string]struct{} // suffixes of dotted tags, which are empty non-terminals
}

// mightExist reports false if a service name with this tag part certainly does not exist; see [tagMatcher]. Both
// arguments are lower case.
func (t *serviceTags) mightExist(s *catalog.Snapshot, service, tag string) bool {
	set := t.of(s, service)
	if set.many || has(set.tags, tag) || has(set.suffixes, tag) {
		return true
	}
	for label := range strings.SplitSeq(tag, ".") {
		if !has(set.tags, label) {
			return false
		}
	}
	return true // each label is a tag of some instance, and one may have them all
}

func has(set map[string]struct{}, name string) bool {
	_, has := set[name]
	return has
}

// of returns the tags of a service.
func (t *serviceTags) of(s *catalog.Snapshot, service string) *tagSet {
	at := uint(0)
	for i := range len(service) {
		at = 31*at + uint(service[i])
	}
	set := &t.sets[at%tagSets]
	if *set == nil || (*set).service != service || !(*set).valid(s) {
		*set = newTagSet(s, strings.Clone(service))
	}
	return *set
}

// valid reports whether the service is unchanged.
func (t *tagSet) valid(s *catalog.Snapshot) bool {
	if now := s.Moment(); now != t.moment {
		select {
		case <-t.changed:
			return false
		default:
		}
		t.moment = now
	}
	return true
}

func newTagSet(s *catalog.Snapshot, service string) *tagSet {
	t := &tagSet{service: service, moment: s.Moment(), changed: s.ServiceMark(service).Changed, tags: map[string]struct{}{}, suffixes: map[string]struct{}{}}
	for _, i := range s.InstancesOf(service) {
		for tag := range selectors(i) {
			tag = catalog.Fold(tag)
			t.tags[tag] = struct{}{}
			addSuffixes(t.suffixes, tag)
		}
		if len(t.tags)+len(t.suffixes) > maxTags {
			t.many, t.tags, t.suffixes = true, nil, nil
			break
		}
	}
	return t
}

// addSuffixes adds the part after each dot in a name.
func addSuffixes(ends map[string]struct{}, name string) {
	for {
		_, after, dotted := strings.Cut(name, ".")
		if !dotted {
			return
		}
		ends[after], name = struct{}{}, after
	}
}
