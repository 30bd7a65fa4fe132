package hostaddr

import (
	"encoding/json"
	"net/netip"
	"path/filepath"
	"slices"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checkedjson"
	"muster/catalog/pkg/checksum"
)

// RecordFile, in the data directory, holds the [Record]: a line with a checksum, and then JSON.
const RecordFile = "address"

// Record is what an agent remembers about its host's addresses. Its field names are JSON keys.
type Record struct {
	// Own is the agent's address, with the length of its subnet.
	Own netip.Prefix `json:",omitzero"`
	// Link had that address. It is empty if the address is only known from the catalog of an earlier release.
	Link string `json:",omitempty"`
	// Beside are the other addresses that the host had at the same time.
	Beside []netip.Addr `json:",omitempty"`
	// StandIn is the address that the agent uses while Own is gone; see [Trial].
	StandIn netip.Addr `json:",omitzero"`
	// Unproven is set until the next start, if the agent may have taken Own only because a better address is late.
	Unproven bool `json:",omitempty"`
	// Former is the address that an unproven Own has replaced.
	Former netip.Addr `json:",omitzero"`
	// Templates are the configured templates that have given an address.
	Templates []string `json:",omitempty"`
}

// Had reports whether the host had an address when the record was made.
func (r Record) Had(ip netip.Addr) bool {
	return ip.IsValid() && (ip == r.Own.Addr() || ip == r.StandIn || slices.Contains(r.Beside, ip))
}

// At returns the record of an agent that runs at one of the host's addresses.
func (r Record) At(own Addr, host Addrs) Record {
	// Bridges and temporary addresses come and go, and would cause many writes.
	lasting := host.Where(func(a Addr) bool {
		comesAndGoes := a.Kind == Bridge || a.Kind == Temporary
		return a.IP().IsGlobalUnicast() && a.IP() != own.IP() && !comesAndGoes
	})

	beside := lasting.IPs()
	slices.SortFunc(beside, netip.Addr.Compare)
	return Record{Own: own.Prefix, Link: own.Link, Beside: beside, Templates: r.Templates}
}

// File returns the content of a [RecordFile]. Unlike that of [checkedjson.Encode], it ends with a newline.
func (r Record) File() []byte {
	text, _ := json.Marshal(r) // addresses and strings always encode
	return checksum.PrependHeader(append(text, '\n'))
}

// Save writes the record to a data directory.
func (r Record) Save(dataDir string) error {
	return atomicfile.Replace(filepath.Join(dataDir, RecordFile), r.File())
}

// ReadRecord reads the record in a data directory. The error is [os.ErrNotExist] if there is none.
func ReadRecord(dataDir string) (Record, error) {
	var r Record
	if err := checkedjson.Read(filepath.Join(dataDir, RecordFile), &r); err != nil {
		return Record{}, err
	}
	return r, nil
}
