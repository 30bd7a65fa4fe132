package dynamic

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Limits of records. An update that exceeds one is refused.
const (
	MaxRecords      = 100_000
	MaxRecordsOfKey = 50_000
	MaxRecordsAt    = 250 // per owner name
	MaxChanges      = 1000
	MaxData         = 4096
	MaxBytes        = 64 << 20 // data of all records
	MaxBytesOfKey   = 32 << 20
)

// ID identifies a record.
type ID struct {
	Owner Name
	Type  uint16
	Data  []byte // uncompressed wire format
}

// Record is a record that an update added.
type Record struct {
	ID
	TTL uint32
	// Key names the TSIG key of the last write. Written is its time by the leader's clock.
	Key     string
	Written time.Time
	// Lifetime is how long the record stays after Written. 0 means until it is deleted.
	Lifetime time.Duration `json:",omitempty"`

	CreateIndex, ModifyIndex uint64
}

// Compare orders records so that each name comes before the names below it.
func (id *ID) Compare(o *ID) int {
	return cmp.Or(strings.Compare(string(id.Owner), string(o.Owner)), cmp.Compare(id.Type, o.Type), bytes.Compare(id.Data, o.Data))
}

// Check returns an error if the record is malformed.
func (r *Record) Check() error {
	if len(r.Data) > MaxData {
		return fmt.Errorf("a record at %s has %d octets of data, the limit is %d", r.Owner, len(r.Data), MaxData)
	}
	if r.Lifetime < 0 || r.Key == "" || r.Written.IsZero() {
		return fmt.Errorf("a record at %s does not say who wrote it, when, or for how long", r.Owner)
	}
	return nil
}

// Ends returns when a record with a lifetime expires.
func (r *Record) Ends() time.Time { return r.Written.Add(r.Lifetime) }

// Usage is how much one key has written. With an empty Key it is the total.
type Usage struct {
	Key            string
	Records, Bytes int
}

// Add returns the usage after adding (by 1) or removing (by -1) a record.
func (u Usage) Add(r *Record, by int) Usage {
	u.Records += by
	u.Bytes += by * len(r.Data)
	return u
}

// Over returns an error if the usage exceeds a limit.
func (u Usage) Over() error {
	records, bytes, subject := MaxRecords, MaxBytes, "there are"
	if u.Key != "" {
		records, bytes, subject = MaxRecordsOfKey, MaxBytesOfKey, fmt.Sprintf("key %s has", u.Key)
	}
	switch {
	case u.Records > records:
		return fmt.Errorf("%s %d records, which is the limit", subject, records)
	case u.Bytes > bytes:
		return fmt.Errorf("%s records of %d octets, which is the limit", subject, bytes)
	}
	return nil
}
