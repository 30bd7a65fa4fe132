package local

import (
	"slices"

	"muster/catalog"
)

// withTimes returns a record as it is saved. Releases up to level 7 would probe a check without an interval ten times a
// second, and fail it after 100 ms. So they find each fast check with its interval and timeout written out. The
// original goes into a field that they ignore.
func (r record) withTimes() record {
	if r.Check != nil {
		r.Check = new(*r.Check)
	}
	if r.Service != nil {
		r.Service = new(*r.Service)
		r.Service.Checks = slices.Clone(r.Service.Checks)
	}

	for _, c := range r.checks() {
		if c.IsFast() {
			r.Fast = append(r.Fast, *c)
			c.Interval, c.Timeout = c.Times()
		}
	}
	return r
}

// restoreFast undoes [record.withTimes].
func (r *record) restoreFast() {
	originals := map[string]catalog.CheckDefinition{}
	for _, c := range r.Fast {
		originals[c.ID] = c
	}

	for _, c := range r.checks() {
		if original, isFast := originals[c.ID]; isFast {
			*c = original
		}
	}
	r.Fast = nil
}

// checks returns pointers to the record's own check, or to those of its service.
func (r record) checks() []*catalog.CheckDefinition {
	var all []*catalog.CheckDefinition
	if r.Check != nil {
		all = append(all, r.Check)
	}
	if r.Service != nil {
		for n := range r.Service.Checks {
			all = append(all, &r.Service.Checks[n])
		}
	}
	return all
}
