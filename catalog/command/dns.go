package command

import (
	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/zonekeys"
)

// SetZone stores the settings that affect the zones. A change raises the serial. It requires level 3.
type SetZone struct {
	Settings catalog.ZoneSettings
}

// RaiseSerial moves the zones' serial above a secondary server's. If it is not below that one, the Result is not OK. It
// requires level 3.
type RaiseSerial struct {
	Above uint32
}

// SetZoneKeys replaces the DNSSEC keys. Nil turns signing off. The stored set's ModifyIndex must equal Index (0 if
// there is none), or the Result is not OK. It requires level 3. The keys are in snapshots but never in the feed.
type SetZoneKeys struct {
	Keys  *zonekeys.Set `json:",omitempty"`
	Index uint64        `json:",omitempty"`
}

// SetTSIGKey creates a key, or changes one if Update is set. An update without a secret or algorithm keeps the stored
// one. It requires level 3.
type SetTSIGKey struct {
	Key    dynamic.Key
	Update bool `json:",omitempty"`
}

// DeleteTSIGKey deletes a key. Its records stay.
type DeleteTSIGKey struct{ Name string }

// ChangeRecords applies a dynamic DNS update. The leader validated it against the records at index Basis. If any record
// has changed since, the Result is not OK. It requires level 3.
type ChangeRecords struct {
	Put    []dynamic.Record `json:",omitempty"`
	Remove []dynamic.ID     `json:",omitempty"`
	Basis  uint64           `json:",omitempty"`
	// Key is the TSIG key that signed the update, and KeyIndex is its ModifyIndex.
	Key      string `json:",omitempty"`
	KeyIndex uint64 `json:",omitempty"`
	// Checked means that a server has already applied the change. Feed followers get this form, because they know
	// neither the level nor the keys.
	Checked bool `json:",omitempty"`
}

// DropRecords deletes expired records, or those that an operator names. It skips a record that was written after the
// given ModifyIndex. It requires level 3.
type DropRecords struct {
	Records []DroppedRecord
	Checked bool `json:",omitempty"` // as in ChangeRecords
}

// DroppedRecord names one record for [DropRecords].
type DroppedRecord struct {
	dynamic.ID
	ModifyIndex uint64
}
