package view

import (
	"errors"

	"muster/catalog"
)

// A release drops the fields that it does not know. So a copy has only the fields of the oldest release that has sent,
// relayed or saved it. Its field level names that release, by its [catalog.Level]. The copy is reloaded when a source
// has a higher one. Digests cannot do this job: those for other datacenters leave such fields out.

// unknownFields is the field level of a copy whose file states none. Any source may have more, so the first feed asks
// for a snapshot.
const unknownFields = 0

// errNewerSource ends a feed, so that the next one asks for a snapshot.
var errNewerSource = errors.New("the copy comes from an older release, and may lack fields")

// fieldLevelOf returns the field level of a source's rows. A server has all fields of its own datacenter.
func fieldLevelOf(src Source) int {
	v, isCopy := src.(*View)
	if !isCopy {
		return catalog.Level
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.sync.fieldLevel
}

// lowerFieldLevel records that the copy takes changes from a source with a field level. It returns the copy's.
func (v *View) lowerFieldLevel(source int) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sync.fieldLevel = min(v.sync.fieldLevel, source)
	return v.sync.fieldLevel
}
