package catalog

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Row is one record of a persisted state, as [Inspect] reports it.
type Row struct {
	Kind RowKind
	// Bytes is the record's size in the stream.
	Bytes int
	body  []byte
}

// RowKind is the kind of a persisted row. Only the kinds that callers treat specially have constants.
type RowKind byte

// Kinds of rows that users create.
const (
	RowNode     = RowKind(recordNode)
	RowInstance = RowKind(recordInstance)
	RowCheck    = RowKind(recordCheck)
	RowKey      = RowKind(recordKey)
)

// String returns the kind's display name.
func (k RowKind) String() string {
	switch recordKind(k) {
	case recordNode:
		return "nodes"
	case recordInstance:
		return "services"
	case recordCheck:
		return "checks"
	case recordObserved:
		return "observations"
	case recordKey:
		return "keys"
	case recordTombstone:
		return "deleted keys"
	case recordVersion:
		return "indexes"
	case recordDedup:
		return "outcomes"
	case recordAutopilot:
		return "autopilot"
	case recordDatacenters:
		return "datacenters"
	case recordZoneKeys:
		return "keys of the DNS zones"
	case recordZone:
		return "DNS zones"
	case recordLineage:
		return "lineage"
	case recordLevel:
		return "level"
	case recordSession:
		return "sessions"
	case recordDelay:
		return "lock delays"
	case recordCoordinate:
		return "coordinates"
	case recordTransition:
		return "turns of health"
	case recordBrake:
		return "brakes"
	case recordEvent:
		return "events"
	case recordTSIGKey:
		return "TSIG keys"
	case recordDNSRecord:
		return "DNS records"
	case recordPreparedQuery:
		return "prepared queries"
	}
	return cmp.Or(aclRecordName(recordKind(k)), fmt.Sprintf("kind %d", byte(k)))
}

// Key returns the key of a [RowKey] row, or "" for other kinds.
func (r Row) Key() string {
	var pair struct{ Key []byte }
	if r.Kind != RowKey || json.Unmarshal(r.body, &pair) != nil { // Inspect rejects such a row
		return ""
	}
	return string(pair.Key)
}

// Summary describes a persisted state.
type Summary struct {
	Index  uint64 // raft index of the state
	Level  int    // see [catalog.Level]
	Counts Counts
}

// Inspect verifies a persisted state without keeping it. It fails for everything that [State.Restore] rejects, and for
// trailing data. If visit is not nil, it is called for each row before the row is verified. A Row is valid only during
// the call.
func Inspect(r io.Reader, visit func(Row)) (Summary, error) {
	var c Summary
	in := bufio.NewReaderSize(r, 64<<10) // large enough that readPersisted reuses it instead of wrapping it
	index, chunks, err := readPersisted(in, newDecoder(true), func(k recordKind, body []byte) {
		countRecord(&c.Counts, k)
		if visit != nil {
			visit(Row{Kind: RowKind(k), Bytes: 1 + 4 + len(body), body: body})
		}
	})
	if err == nil {
		err = expectEOF(in)
	}
	if err != nil {
		return Summary{}, fmt.Errorf("examine catalog: %w", err)
	}
	c.Index = index
	for _, p := range chunks {
		if p.rows.level != nil {
			c.Level = p.rows.level.Level
		}
	}
	return c, nil
}

func countRecord(c *Counts, k recordKind) {
	switch k {
	case recordNode:
		c.Nodes++
	case recordInstance:
		c.Instances++
	case recordCheck:
		c.Checks++
	case recordKey:
		c.Keys++
	}
}

// expectEOF returns an error unless the input has ended.
func expectEOF(in *bufio.Reader) error {
	switch _, err := in.Peek(1); err {
	case io.EOF:
		return nil
	case nil:
		return errors.New("end: more data follows")
	default:
		return fmt.Errorf("end: %w", err)
	}
}
