package catalog

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
)

// Once makes a command idempotent. A sender that lost the reply sends the same ID again and gets the first outcome. The
// state remembers outcomes, including failures, for state.DedupWindow log entries. A repeated error keeps its code and
// text but loses its causes.
//
// Origin protects against a retry that arrives after its outcome was dropped. If the state has dropped an outcome newer
// than Origin, an unknown ID may be such a retry. It is not applied, and fails as Unavailable with [ErrTooLate].
type Once struct {
	ID      [16]byte // a timestamp and a random number, chosen by the first sender
	Origin  uint64   // a log index that the sender knew before the first attempt; 0 disables the check
	Command Command  // anything but a Once
}

// DedupWindow is how many log entries the outcome of a Once is kept after its latest attempt.
//
// The state has no clock, but a cluster writes at most about 8,000 entries a second, so the window lasts at least 8 s.
// A retry follows within 5.25 s: consensus/rpc abandons an attempt after 5 s and pauses for at most 0.25 s. A request
// that the network delays for longer is rejected by its Origin.
//
// An outcome takes 142 bytes (BenchmarkDedupTable). A full window of KV writes takes 9 MiB of memory and 5 MiB of a
// snapshot; see also maxDedupBytes.
const DedupWindow = 1 << 16

// maxDedupBytes bounds the estimated memory of all outcomes. About 16,000 transaction results fit. The oldest are
// dropped first.
const maxDedupBytes = 64 << 20

// maxDedupEvictions bounds how many expired outcomes one Once drops. Many expire together after a period with only
// other commands.
const maxDedupEvictions = 8

// maxDedupData is the largest Result.Data that is remembered. A retry of a larger one gets no data.
const maxDedupData = 4 << 10

// dedupEntry is the remembered outcome of a Once.
type dedupEntry struct {
	ID     [16]byte
	Index  uint64 // raft index of the latest attempt
	Result Result
	Err    error // the command's error: a *catalog.Error or nil
}

func applyOnce(t *tx, c *Once) (Result, error) {
	switch c.Command.(type) {
	case nil:
		return Result{}, Errorf(Invalid, "a once holds no command")
	case *Once:
		return Result{}, Errorf(Invalid, "a once holds a once")
	}
	if m := t.dedupEntry(c.ID); m != nil {
		again := *m
		again.Index = t.index // restart the window, because another retry may follow
		put(t, &t.dedup, &again)
		return m.Result, m.Err
	}
	if v := t.version(resOnceFloor); c.Origin > 0 && v != nil && c.Origin < v.Index {
		return Result{}, Errorf(Unavailable, "%w", ErrTooLate)
	}
	res, err := t.run(c.Command)
	kept := res
	if len(kept.Data) > maxDedupData {
		kept.Data = nil
	}
	m := &dedupEntry{ID: c.ID, Index: t.index, Result: kept, Err: err}
	put(t, &t.dedup, m)
	t.dedupBytes += m.cost()
	t.evictOutcomes()
	return res, err
}

// evictOutcomes drops the oldest outcomes. Its choice depends only on the log.
func (t *tx) evictOutcomes() {
	for n := 0; ; n++ {
		oldest := t.dedup.first(dedupByAge, nil)
		late := t.index-oldest.Index > DedupWindow && n < maxDedupEvictions
		if !late && t.dedupBytes <= maxDedupBytes {
			return
		}
		remove(t, &t.dedup, oldest)
		put(t, &t.versions, &version{Resource: resOnceFloor, Index: oldest.Index})
		t.dedupBytes -= oldest.cost()
	}
}

// cost is an upper bound of an outcome's memory. It ignores the length of Data, which may be encoded differently after
// a restart.
func (m *dedupEntry) cost() int {
	bytes := 256 + 64*len(m.Result.Batch)
	if len(m.Result.Data) > 0 {
		bytes += maxDedupData
	}
	return bytes
}

// onceBody is the encoded form of a Once.
type onceBody struct {
	ID     string // hex
	Origin uint64 `json:",omitempty"`
	Kind   kind
	Body   json.RawMessage
}

// MarshalJSON stores the command with its kind.
func (c *Once) MarshalJSON() ([]byte, error) {
	if c.Command == nil {
		return nil, fmt.Errorf("a once holds no command")
	}
	body, err := json.Marshal(c.Command)
	if err != nil {
		return nil, err
	}
	return json.Marshal(onceBody{ID: hex.EncodeToString(c.ID[:]), Origin: c.Origin, Kind: c.Command.kind(), Body: body})
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (c *Once) UnmarshalJSON(data []byte) error {
	var in onceBody
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	if in.Kind == kindOnce {
		return fmt.Errorf("a once holds a once")
	}
	id, err := ParseID(in.ID)
	if err != nil {
		return err
	}
	inner, err := decodeBody(in.Kind, in.Body)
	if err != nil {
		return err
	}
	c.ID, c.Origin, c.Command = id, in.Origin, inner
	return nil
}

// dedupRecord is the persisted form of a dedupEntry.
type dedupRecord struct {
	ID    string // hex
	Index uint64
	Whole outcomeRecord
	Batch []outcomeRecord `json:",omitempty"`
	Data  json.RawMessage `json:",omitempty"`
}

// outcomeRecord is a persisted outcome. It keeps an error's code and text.
type outcomeRecord struct {
	OK   bool   `json:",omitempty"`
	Code Code   `json:",omitempty"` // empty: no error
	Text string `json:",omitempty"`
}

func encodeDedupEntry(m *dedupEntry) any {
	r := &dedupRecord{ID: hex.EncodeToString(m.ID[:]), Index: m.Index, Whole: encodeOutcome(m.Result.OK, m.Err), Data: m.Result.Data}
	for _, o := range m.Result.Batch {
		r.Batch = append(r.Batch, encodeOutcome(o.OK, o.Err))
	}
	return r
}

func encodeOutcome(ok bool, err error) outcomeRecord {
	r := outcomeRecord{OK: ok}
	if err != nil {
		r.Code, r.Text = CodeOf(err), err.Error()
	}
	return r
}

func (r *dedupRecord) entry() (*dedupEntry, error) {
	id, err := ParseID(r.ID)
	if err != nil {
		return nil, err
	}
	m := &dedupEntry{ID: id, Index: r.Index, Result: Result{OK: r.Whole.OK, Data: r.Data}, Err: r.Whole.err()}
	for _, o := range r.Batch {
		m.Result.Batch = append(m.Result.Batch, Outcome{OK: o.OK, Err: o.err()})
	}
	return m, nil
}

func (r outcomeRecord) err() error {
	if r.Code == "" {
		return nil
	}
	return Errorf(r.Code, "%s", r.Text)
}
