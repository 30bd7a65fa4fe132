// Package archive reads and writes snapshot files: the replicated state at one raft index, for backup, inspection and
// restore.
//
// A file is a single-member gzip stream (RFC 1952) of a ustar archive with these files, in this order:
//   - meta.json: a [Meta]
//   - state.bin: the output of [state.Snapshot.Persist]
//   - SHA256SUMS: the checksums of the other two, for sha256sum -c
//
// Readers reject anything else: other files, duplicates, trailing data and oversized members. They may report damage
// only at the end of the state, so run [Verify] before acting on the content.
package archive

import (
	"encoding/json"
	"fmt"
	"time"

	"muster/catalog"
)

const (
	// Format identifies muster's archives.
	Format = "muster-snapshot"
	// Version is the only archive version that this build writes and reads.
	Version = 1
	// MaxStateBytes is the largest uncompressed state in an archive.
	MaxStateBytes = 8<<30 - 1 // the limit of ustar's size field

	maxMetaBytes = 64 << 10
	maxSumsBytes = 1 << 10
)

// The members of an archive, in their order.
const (
	metaName  = "meta.json"
	stateName = "state.bin"
	sumsName  = "SHA256SUMS"
)

// About is the metadata that does not come from the state.
type About struct {
	Term       uint64 // raft term of the snapshot; 0: unknown
	Created    time.Time
	Current    time.Time `json:",omitzero"` // when the state was last known to be current; zero: at creation
	Datacenter string
	Node       string // name of the agent that wrote it
	Build      string // version of muster that wrote it
}

// Meta describes a snapshot.
type Meta struct {
	Format  string // [Format]
	Version int    // [Version]
	Index   uint64 // raft index of the state
	About
	Counts     catalog.Counts
	StateBytes int64 // uncompressed
}

// parseMeta parses a Meta and rejects formats that this build cannot read.
func parseMeta(text []byte) (Meta, error) {
	var m Meta
	if err := json.Unmarshal(text, &m); err != nil {
		return Meta{}, fmt.Errorf("%s: %w", metaName, err)
	}
	switch {
	case m.Format == "":
		return Meta{}, fmt.Errorf("%s: this is not a snapshot of muster. For a snapshot of Consul, use muster consul import", metaName)
	case m.Format != Format:
		return Meta{}, fmt.Errorf("%s: this is not a snapshot of muster (format %.40q)", metaName, m.Format)
	case m.Version != Version:
		return Meta{}, fmt.Errorf("%s: version %d of the format, this build reads version %d", metaName, m.Version, Version)
	case m.StateBytes < 0 || m.StateBytes > MaxStateBytes:
		return Meta{}, fmt.Errorf("%s: a state of %d bytes, the limit is %d", metaName, m.StateBytes, int64(MaxStateBytes))
	}
	return m, nil
}
