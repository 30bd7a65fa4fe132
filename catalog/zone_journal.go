package catalog

import "sync"

// ZoneJournal keeps a snapshot for each recent zone serial, for incremental transfers. Snapshots share unchanged rows,
// so a version is cheap. All servers have the same versions, however they batch the log. It is safe for concurrent use.
type ZoneJournal struct {
	mu    sync.Mutex
	most  int // 0: disabled
	steps []ZoneStep
}

// ZoneVersion is one version of the zones.
type ZoneStep struct {
	*Snapshot
	Serial uint32
	// Delta names what may differ from the previous version. It is empty in the first version.
	Parts ZoneParts
	// SettingsChanged means that any record may differ from the previous version.
	Reshaped bool
}

// ZoneJournal returns the state's journal. It stays empty until Keep is called.
func (s *State) ZoneJournal() *ZoneJournal { return &s.zones }

// Keep sets how many versions the journal keeps.
func (j *ZoneJournal) Keep(most int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.most = most
	j.trim()
}

// Since returns the version with a serial and all later ones, newest last. ok is false if the journal cannot give them.
func (j *ZoneJournal) Since(serial uint32) (steps []ZoneStep, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := len(j.steps) - 1; i >= 0; i-- {
		if j.steps[i].Serial == serial {
			return append(steps, j.steps[i:]...), true
		}
		if j.steps[i].Reshaped {
			break
		}
	}
	return nil, false
}

func (j *ZoneJournal) trim() {
	if n := len(j.steps) - j.most; n > 0 {
		clear(j.steps[:n]) // the backing array would keep it alive
		j.steps = j.steps[n:]
	}
}

// reset empties the journal after the state's rows were replaced.
func (j *ZoneJournal) forget() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.steps = nil
}

// zoneRecorder collects the versions of one ApplyAll call.
type zoneSteps struct {
	journal *ZoneJournal
	kept    bool
	before  *Snapshot
	zone    *Zone // the latest zone row
	steps   []ZoneStep
}

// begin returns a recorder for the versions after a snapshot.
func (j *ZoneJournal) begin(before *Snapshot) zoneSteps {
	j.mu.Lock()
	defer j.mu.Unlock()
	z := zoneSteps{journal: j, kept: j.most > 0, before: before, zone: before.zone}
	if z.kept && len(j.steps) == 0 && before.zone != nil {
		z.steps = append(z.steps, ZoneStep{Snapshot: before, Serial: before.zone.Serial()})
	}
	return z
}

// afterEntry raises the serial if the current log entry changed the zones, and saves the rows for the journal. Later
// entries get a new batch number, so they do not modify the saved rows.
func (z *zoneSteps) take(t *tx) {
	if t.zone == nil {
		return
	}
	parts := t.zoneParts()
	if !parts.empty() {
		next := *t.zone
		t.setZone(&next)
	}
	if t.zone == z.zone {
		return
	}
	reshaped := z.zone == nil || !z.zone.Settings.Equal(t.zone.Settings)
	z.zone = t.zone
	if !z.kept {
		return
	}
	rows := *t.tables
	z.steps = append(z.steps, ZoneStep{
		Snapshot: &Snapshot{tables: &rows, Index: t.index, moment: z.before.moment}, Serial: t.zone.Serial(), Parts: parts, Reshaped: reshaped,
	})
	*t.batches++
	t.batch = *t.batches
}

// end appends the collected versions to the journal.
func (z *zoneSteps) end() {
	if len(z.steps) == 0 {
		return
	}
	z.journal.mu.Lock()
	defer z.journal.mu.Unlock()
	z.journal.steps = append(z.journal.steps, z.steps...)
	z.journal.trim()
}
