package state

import (
	"sort"
	"sync"

	"github.com/cespare/xxhash/v2"

	"muster/catalog"
	"muster/catalog/command"
)

func zoneRow() descriptor {
	return &singleDescriptor[catalog.Zone]{
		rowType: rowType[catalog.Zone]{kind: recordZone, name: "DNS zones", hash: hashZone},
		get:     func(t *tables) *catalog.Zone { return t.zone },
		set:     func(t *tables, row *catalog.Zone) { t.zone = row },
	}
}

// hashZone hashes the zone row. Most registrations change that row, so it avoids JSON.
func hashZone(h *hasher, z *catalog.Zone) uint64 {
	var settings uint64
	for key, sum := range z.Settings.Sums {
		settings += h.binary(recordZone, key, xxhash.Sum64String(sum))
	}
	var switches uint64
	for i, on := range [...]bool{z.Settings.OnlyPassing, z.Settings.Meta} {
		if on {
			switches |= 1 << i
		}
	}
	return h.binary(recordZone, "", z.Index, uint64(z.Offset), settings, switches)
}

func applySetZone(t *tx, c *command.SetZone) (command.Result, error) {
	if t.zone == nil {
		return command.Result{}, nil
	}
	if !t.zone.Settings.Equal(c.Settings) {
		next := *t.zone
		next.Settings = c.Settings
		t.setZone(&next)
	}
	return command.Result{OK: true}, nil
}

func applyRaiseSerial(t *tx, c *command.RaiseSerial) (command.Result, error) {
	if t.zone == nil || !catalog.SerialBefore(t.zone.Serial(), c.Above) {
		return command.Result{}, nil
	}
	next := *t.zone
	next.Offset = c.Above + 1 - uint32(t.index)
	t.setZone(&next)
	return command.Result{OK: true}, nil
}

// setZone writes the zone row at the current index.
func (t *tx) setZone(z *catalog.Zone) {
	z.Index = t.index
	t.zone = z
	t.notify(watchZone())
}

// reshapesZones reports whether the same rows give other records after a change of level.
func reshapesZones(from, to int) bool {
	reaches := func(level int) bool { return from < level && to >= level }
	return reaches(catalog.LevelAddresses) || reaches(catalog.LevelNameServers) || reaches(catalog.LevelReverseNames)
}

// resetZoneIndex makes index the zones' last change, if the state's level has a zone row.
func (t *tables) resetZoneIndex(index uint64) {
	if t.level < catalog.LevelDNS {
		t.zone = nil
		return
	}
	var next catalog.Zone
	if t.zone != nil {
		next = *t.zone
	}
	next.Index = index
	t.zone = &next
}

// ZoneSerial returns the serial of the zones' SOA records. ok is false before level 3.
func (s *Snapshot) ZoneSerial() (serial uint32, ok bool) {
	zone := scalarsOf(s).zone
	if zone == nil {
		return 0, false
	}
	return zone.Serial(), true
}

// OnlyPassing reports whether the servers leave instances in warning out of answers. An agent's own setting may differ.
func (s *Snapshot) OnlyPassing() bool { return scalarsOf(s).zone.OnlyPassing() }

// HasTSIGKeys reports whether there is any TSIG key.
func (s *Snapshot) HasTSIGKeys() bool { return tablesOf(s).tsigKeys.len() > 0 }

// Zone returns the zones' metadata, or nil before level 3. The channel closes when it changes.
func (s *Snapshot) Zone() (*catalog.Zone, <-chan struct{}) {
	return scalarsOf(s).zone, s.watch(watchZone())
}

// maxJournalBytes is how many bytes of rows may be replaced before the journal drops the versions that still have them.
// Otherwise a program that rewrites one large instance would make the journal hold it thousands of times.
const maxJournalBytes = 32 << 20

// ZoneJournal keeps a snapshot for each recent zone serial, for incremental transfers. Snapshots share unchanged rows,
// so a version is cheap. All servers have the same versions, however they batch the log. It is safe for concurrent use.
type ZoneJournal struct {
	mu       sync.Mutex
	limit    int // 0: disabled
	versions []ZoneVersion
}

// ZoneVersion is one version of the zones.
type ZoneVersion struct {
	*Snapshot
	Serial uint32
	// Delta names what may differ from the previous version. It is empty in the first version.
	Delta ZoneDelta
	// SettingsChanged means that any record may differ from the previous version.
	SettingsChanged bool

	replaced int64 // the hasher's count at this version
}

// ZoneJournal returns the state's journal. It stays empty until Keep is called.
func (s *State) ZoneJournal() *ZoneJournal { return &s.zones }

// Keep sets how many versions the journal keeps.
func (j *ZoneJournal) Keep(limit int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.limit = limit
	j.dropOldest(len(j.versions) - j.limit)
}

// Since returns the version with a serial and all later ones, newest last. ok is false if the journal cannot give them.
func (j *ZoneJournal) Since(serial uint32) (steps []ZoneVersion, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := len(j.versions) - 1; i >= 0; i-- {
		if j.versions[i].Serial == serial {
			return append(steps, j.versions[i:]...), true
		}
		if j.versions[i].SettingsChanged {
			break
		}
	}
	return nil, false
}

func (j *ZoneJournal) dropOldest(n int) {
	if n > 0 {
		clear(j.versions[:n]) // the backing array would keep it alive
		j.versions = j.versions[n:]
	}
}

// reset empties the journal after the state's rows were replaced.
func (j *ZoneJournal) reset() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.versions = nil
}

// zoneRecorder collects the versions of one ApplyAll call.
type zoneRecorder struct {
	journal  *ZoneJournal
	hasher   *hasher
	kept     bool
	before   *Snapshot
	zone     *catalog.Zone // the latest zone row
	level    int           // at that row
	versions []ZoneVersion
}

// newZoneRecorder returns a recorder for the versions after a snapshot.
//
// An empty journal starts again from that snapshot. So if only keys and outputs change for a long time, and push the newest
// version out, a secondary that has its serial still gets an incremental transfer.
func newZoneRecorder(j *ZoneJournal, before *Snapshot) zoneRecorder {
	j.mu.Lock()
	defer j.mu.Unlock()

	h := &before.generation.state.hasher
	z := zoneRecorder{journal: j, hasher: h, kept: j.limit > 0, before: before, zone: scalarsOf(before).zone, level: scalarsOf(before).level}
	if z.kept && len(j.versions) == 0 && z.zone != nil {
		z.versions = append(z.versions, ZoneVersion{Snapshot: before, Serial: z.zone.Serial(), replaced: h.replaced})
	}
	return z
}

// afterEntry raises the serial if the current log entry changed the zones, and saves the rows for the journal. Later
// entries get a new batch number, so they do not modify the saved rows.
func (z *zoneRecorder) afterEntry(t *tx) {
	if t.zone == nil {
		return
	}
	parts := t.zoneDelta()
	if !parts.empty() {
		next := *t.zone
		t.setZone(&next)
	}
	if t.zone == z.zone {
		return
	}
	reshaped := z.zone == nil || !z.zone.Settings.Equal(t.zone.Settings) || reshapesZones(z.level, t.level)
	z.zone, z.level = t.zone, t.level
	if !z.kept {
		return
	}
	rows := *t.tables
	z.versions = append(z.versions, ZoneVersion{
		Snapshot: &Snapshot{rows: &rows, Index: t.index, generation: z.before.generation},
		Serial:   t.zone.Serial(), Delta: parts, SettingsChanged: reshaped, replaced: z.hasher.replaced,
	})
	*t.batches++
	t.batch = *t.batches
}

// end appends the collected versions to the journal, and drops those that are beyond its limits.
func (z *zoneRecorder) end() {
	if !z.kept {
		return
	}

	j := z.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.versions = append(j.versions, z.versions...)

	tooOld := sort.Search(len(j.versions), func(n int) bool { return z.hasher.replaced-j.versions[n].replaced <= maxJournalBytes })
	j.dropOldest(max(tooOld, len(j.versions)-j.limit))
}
