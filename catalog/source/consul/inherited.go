package consul

import (
	"fmt"
	"time"

	"muster/catalog/state"
)

// This file serves only a sync that was set up before version 1 of the records, which [versionKey] marks, or before the
// [witness].

// inherited is the phase of a prefix that a sync without records may have copied.
const inherited phase = "inherited"

// predatesRecords reports whether copies in a snapshot come from a sync that kept no records.
func predatesRecords(snap *state.Snapshot) bool {
	version, _ := snap.Pair(versionKey)
	return version == nil
}

// witnessFailed lets the sync go on after a denial, because a token from before the witness lacks the permission.
func (k *keyCopier) witnessFailed(w *witness, err error) error {
	if !IsDenied(err) {
		return fmt.Errorf("key %q: %w", w.key, err)
	}
	if k.witnessDenied.IsZero() {
		k.log.Warn("a restore of Consul could delete keys in muster: give consul.token key:write on "+recordPrefix, "prefix", k.Prefix, "error", err)
	}
	k.witnessDenied = time.Now()
	return nil
}
