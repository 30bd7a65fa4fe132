package catalog

// ACLSource says from which datacenter this one copies tokens, policies and roles. A datacenter without this row has not
// decided yet. Field names are JSON keys in the raft log and in snapshots.
type ACLSource struct {
	Version uint64 // rises by one with each change
	Primary string `json:",omitempty"` // in lower case; empty: this datacenter copies nothing
	// Lineage and Index identify the primary's rows that the copies equal. They are zero before the first copy.
	Lineage Lineage `json:",omitzero"`
	Index   uint64  `json:",omitempty"`
	// Paused is set when the primary has gone back in time. Its index may pass Index again, with other rows.
	Paused bool `json:",omitempty"`
	// HadPrimary stays true when the copying ends. The state sets it.
	HadPrimary bool `json:",omitempty"`
}

// EverCopied reports whether the datacenter is a secondary, or has been one. s may be nil.
func (s *ACLSource) EverCopied() bool { return s != nil && (s.Primary != "" || s.HadPrimary) }

// PrimaryOf returns the datacenter from which the one with a name copies, or "". s may be nil. The row names that
// datacenter itself if it has restored a snapshot of its secondary.
func (s *ACLSource) PrimaryOf(datacenter string) string {
	if s == nil || EqualFold(s.Primary, datacenter) {
		return ""
	}
	return s.Primary
}

// Next returns the row that replaces s, with the same content. s may be nil.
func (s *ACLSource) Next() (next ACLSource) {
	if s != nil {
		next = *s
	}
	next.Version++
	return next
}
