package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"time"
	"unicode/utf8"
)

// The kinds of message between agents. The kind is a message's first byte.
const (
	kindDeparture     = 1
	kindKeyRequest    = 2
	kindKeyReply      = 3
	kindPingRequest   = 4
	kindPingResult    = 5
	kindFailure       = 6
	kindAnnouncements = 7
)

// maxMessage is the size limit of a message, in bytes.
const maxMessage = 4096

// departure says that a run of a member, and all earlier runs, have ended. A member sends it when it leaves. Other
// agents send it for ForceLeave. With Failed, it says that the run was declared failed instead.
type departure struct {
	Name, ID string
	Run      uint64
	Prune    bool // also hide the member
	Failed   bool
}

func (m departure) encode() []byte {
	e := encoder{kindDeparture}
	if m.Failed {
		e[0] = kindFailure
	}
	e.string(m.Name)
	e.string(m.ID)
	e.number(m.Run)
	e.number(boolToNumber(m.Prune))
	return e
}

func decodeDeparture(d *decoder) (departure, error) {
	m := departure{Name: d.string(maxMemberName), ID: d.string(maxName), Run: d.number(math.MaxUint64), Prune: d.number(1) == 1}
	return m, d.err
}

// keyOp is an operation on the keyring. The values are part of the protocol.
type keyOp byte

const (
	keyList keyOp = iota
	keyInstall
	keyUse
	keyRemove
	keyHas        // only checks that the key is installed
	keyNotPrimary // only checks that the key is not the primary
)

// keyRequest asks a member to apply an operation to its keys.
type keyRequest struct {
	ID   uint64 // repeated in the replies
	From string // the sender
	Op   keyOp
	Key  []byte         // empty for keyList
	At   netip.AddrPort // the reply address; the receiver may not know From yet
}

func (m keyRequest) encode() []byte {
	e := encoder{kindKeyRequest}
	e.number(m.ID)
	e.string(m.From)
	e.byte(byte(m.Op))
	e.bytes(m.Key)
	e.address(m.At)
	return e
}

func decodeKeyRequest(d *decoder) (keyRequest, error) {
	m := keyRequest{ID: d.number(math.MaxUint64), From: d.string(maxMemberName), Op: keyOp(d.byte()), Key: d.bytes(maxKey), At: d.address()}
	if m.Op > keyNotPrimary {
		d.fail(fmt.Errorf("key operation %d is unknown", m.Op))
	}
	return m, d.err
}

// keyReply is one member's reply to a keyRequest.
type keyReply struct {
	ID   uint64
	From string
	Err  string   // empty on success
	Keys [][]byte // after the operation, the primary first

	unsent bool // made locally, because the request could not be sent
}

func (m keyReply) encode() []byte {
	e := encoder{kindKeyReply}
	e.number(m.ID)
	e.string(m.From)
	e.string(truncate(m.Err, maxReason))
	e.number(uint64(len(m.Keys)))
	for _, k := range m.Keys {
		e.bytes(k)
	}
	return e
}

func decodeKeyReply(d *decoder) (keyReply, error) {
	m := keyReply{ID: d.number(math.MaxUint64), From: d.string(maxMemberName), Err: d.string(maxReason)}
	for range d.number(maxKeys) {
		m.Keys = append(m.Keys, d.bytes(maxKey))
	}
	return m, d.err
}

// maxReason is the size limit of keyReply.Err, in bytes.
const maxReason = 512

func truncate(s string, limit int) string {
	for i := range s {
		if i > limit-4 {
			return s[:i]
		}
	}
	return s
}

// tombstone describes a failed or departed member. Agents exchange tombstones with the full member state.
type tombstone struct {
	Name   string
	Addr   netip.AddrPort
	Meta   meta
	Left   bool
	Pruned bool          // left, and hidden
	Age    time.Duration // since it failed or left
}

const (
	tombstonesVersion = 1
	maxTombstones     = 1024 // the newest ones; each takes at most 1 KiB
	maxAge            = 10 * 365 * 24 * time.Hour
)

func encodeTombstones(records []tombstone) ([]byte, error) {
	e := encoder{tombstonesVersion}
	e.number(uint64(len(records)))
	for _, r := range records {
		m, err := r.Meta.encode()
		if err != nil {
			return nil, err
		}
		e.string(r.Name)
		e.address(r.Addr)
		e.bytes(m)
		e.number(boolToNumber(r.Left))
		e.number(boolToNumber(r.Pruned))
		e.number(uint64(min(max(r.Age, 0), maxAge) / time.Second))
	}
	return e, nil
}

// decodeTombstones consumes the tombstones of a full state exchange. Announcements follow them.
func decodeTombstones(d *decoder) ([]tombstone, error) {
	if d.byte() != tombstonesVersion {
		return nil, errors.New("unknown format version")
	}
	var records []tombstone
	for range d.number(maxTombstones) {
		r := tombstone{Name: d.string(maxMemberName)}
		addr, raw := d.address(), d.bytes(512)
		r.Left, r.Pruned = d.number(1) == 1, d.number(1) == 1
		r.Age = time.Duration(d.number(uint64(maxAge/time.Second))) * time.Second
		if d.err != nil {
			return nil, d.err
		}
		m, err := decodeMeta(raw)
		if err != nil {
			return nil, err
		}
		r.Addr, r.Meta = addr, m
		records = append(records, r)
	}
	return records, d.err
}

func boolToNumber(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// pingRequest asks a member whether it can reach the member Name.
type pingRequest struct {
	ID     uint64 // repeated in the result
	From   string // the sender
	At     netip.AddrPort
	Name   string
	Direct bool // only the member itself may reply
	Stream bool // reply by TCP
	// Target is the address that a witness tries. Without it, the witness tries the one that it knows.
	Target netip.AddrPort
	// NodeID is the ID that the member must have, or "" for any.
	NodeID string
}

func (m pingRequest) encode() []byte {
	e := encoder{kindPingRequest}
	e.number(m.ID)
	e.string(m.From)
	e.address(m.At)
	e.string(m.Name)
	e.number(boolToNumber(m.Direct))
	e.number(boolToNumber(m.Stream))
	if m.Target.IsValid() || m.NodeID != "" {
		e.address(m.Target)
	}
	if m.NodeID != "" {
		e.string(m.NodeID)
	}
	return e
}

func decodePingRequest(d *decoder) (pingRequest, error) {
	m := pingRequest{ID: d.number(math.MaxUint64), From: d.string(maxMemberName), At: d.address(), Name: d.string(maxMemberName)}
	if len(d.rest) > 0 {
		m.Direct, m.Stream = d.number(1) == 1, d.number(1) == 1
	}
	if len(d.rest) > 0 {
		m.Target = d.address()
	}
	if len(d.rest) > 0 {
		m.NodeID = d.string(maxName)
	}
	return m, d.err
}

// pingResult is the reply to a pingRequest.
type pingResult struct {
	ID      uint64
	Reached bool
}

func (m pingResult) encode() []byte {
	e := encoder{kindPingResult}
	e.number(m.ID)
	e.number(boolToNumber(m.Reached))
	return e
}

func decodePingResult(d *decoder) (pingResult, error) {
	m := pingResult{ID: d.number(math.MaxUint64), Reached: d.number(1) == 1}
	return m, d.err
}

// encoder appends fields: numbers as varints, strings and bytes with a length prefix.
type encoder []byte

func (e *encoder) byte(b byte)     { *e = append(*e, b) }
func (e *encoder) number(n uint64) { *e = binary.AppendUvarint(*e, n) }

func (e *encoder) string(s string) {
	e.number(uint64(len(s)))
	*e = append(*e, s...)
}

func (e *encoder) bytes(b []byte) { e.string(string(b)) }

// address appends an address with its port. The zero value is allowed.
func (e *encoder) address(a netip.AddrPort) {
	b, _ := a.MarshalBinary() // never fails
	e.bytes(b)
}

// decoder consumes fields. After the first failure it sets err and returns only zero values.
type decoder struct {
	rest []byte
	err  error
}

var errTruncated = errors.New("truncated")

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
	d.rest = nil
}

func (d *decoder) byte() byte {
	if len(d.rest) == 0 {
		d.fail(errTruncated)
		return 0
	}
	b := d.rest[0]
	d.rest = d.rest[1:]
	return b
}

// number reads a number of at most limit.
func (d *decoder) number(limit uint64) uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.fail(errTruncated)
		return 0
	}
	d.rest = d.rest[size:]
	if n > limit {
		d.fail(fmt.Errorf("number %d exceeds the limit of %d", n, limit))
		return 0
	}
	return n
}

// string reads and copies valid text of at most limit bytes.
func (d *decoder) string(limit int) string {
	s := string(d.raw(limit))
	if !utf8.ValidString(s) || strings.ContainsRune(s, 0) {
		d.fail(errors.New("a string is not valid text"))
		return ""
	}
	return s
}

// bytes reads and copies at most limit bytes.
func (d *decoder) bytes(limit int) []byte { return append([]byte(nil), d.raw(limit)...) }

// address reads an address with its port.
func (d *decoder) address() (a netip.AddrPort) {
	if b := d.raw(32); d.err == nil {
		if err := a.UnmarshalBinary(b); err != nil {
			d.fail(err)
		}
	}
	return a
}

func (d *decoder) raw(limit int) []byte {
	n := int(d.number(uint64(limit)))
	if n > len(d.rest) {
		d.fail(errTruncated)
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}
