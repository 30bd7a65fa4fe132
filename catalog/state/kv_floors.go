package state

import (
	"encoding/hex"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/internal/btree"
)

// A tombstone keeps the index of a deletion, so that a watcher of the key or of a prefix sees it. Old tombstones must
// go, and a floor takes their place: the lowest index that a read in a folder may report.
//
// A floor that rises wakes all watchers in its folder. So each folder has its own, and a queue that deletes jobs/1,
// jobs/2 and so on wakes no watcher of config/. Floors also rise rarely, because half of the tombstones go at once.
//
// A floor is a row of the versions table. Its resource is resTombstoneFloor and the folder in hex, since a key need not
// be text. The folder "" holds all keys.
const (
	maxTombstones = 8192
	maxFloors     = 1024
	maxFloorDepth = 8 // slashes in a folder
)

// trimTombstones replaces the older half of the tombstones by floors, if there are too many.
func (t *tx) trimTombstones() {
	if t.tombstones.len() <= maxTombstones {
		return
	}
	if t.level < catalog.LevelFloors {
		t.trimTombstonesSingly()
		return
	}

	deleted := map[string]uint64{} // by key or folder
	for _, floor := range slices.Collect(t.versions.rows(byID, floorsBelow(""))) {
		remove(t, &t.versions, floor)
		deleted[folderOfFloor(floor)] = floor.Index
	}

	for t.tombstones.len() > maxTombstones/2 {
		oldest := t.tombstones.first(tombstonesByAge, nil)
		remove(t, &t.tombstones, oldest)
		deleted[oldest.Key] = max(deleted[oldest.Key], oldest.Index)
	}

	for folder, index := range floorsFor(deleted) {
		put(t, &t.versions, &version{Resource: resFloor(folder), Index: index})
	}
}

// floorsFor returns the newest deletion in each folder, at the greatest depth that gives at most maxFloors folders.
func floorsFor(deleted map[string]uint64) map[string]uint64 {
	for depth := maxFloorDepth; ; depth-- {
		floors := map[string]uint64{}
		for key, index := range deleted {
			folder := folderOf(key, depth)
			floors[folder] = max(floors[folder], index)
		}

		if len(floors) <= maxFloors { // at depth 0 there is one
			return floors
		}
	}
}

// folderOf returns the longest prefix of a key that ends in a slash and has at most depth slashes, or "".
func folderOf(key string, depth int) string {
	key = key[:min(len(key), maxWatchedPrefix)]

	end := 0
	for range depth {
		slash := strings.IndexByte(key[end:], '/')
		if slash < 0 {
			break
		}
		end += slash + 1
	}
	return key[:end]
}

// floorOfKey returns an index that is not below any forgotten deletion of a key. A restore counts as one.
func (s *Snapshot) floorOfKey(key string) uint64 {
	index := s.versionIndex(resRestored)
	for depth := range min(strings.Count(key, "/"), maxFloorDepth) + 1 {
		index = max(index, s.versionIndex(resFloor(folderOf(key, depth))))
	}
	return index
}

// floorOfPrefix is like floorOfKey, for all keys with a prefix.
func (s *Snapshot) floorOfPrefix(prefix string) uint64 {
	index := s.floorOfKey(prefix)
	for floor := range tablesOf(s).versions.rows(byID, floorsBelow(prefix)) {
		index = max(index, floor.Index)
	}
	return index
}

func resFloor(folder string) string { return resTombstoneFloor + hex.EncodeToString([]byte(folder)) }

func folderOfFloor(floor *version) string {
	// After an error, the result is a prefix of the folder. That covers the same keys, and more.
	folder, _ := hex.DecodeString(strings.TrimPrefix(floor.Resource, resTombstoneFloor))
	return string(folder)
}

func floorsBelow(prefix string) btree.Span[version] {
	resource := resFloor(prefix)
	return func(v *version) int { return comparePrefix(v.Resource, resource) }
}
