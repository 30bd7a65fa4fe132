package gossip

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"time"
)

// The kinds of message between agents. The kind is a message's first byte.
const (
	kindDeparture   = 1
	kindKeyRequest  = 2
	kindKeyReply    = 3
	kindPingRequest = 4
	kindPingResult  = 5
)

// maxMessage is the size limit of a message, in bytes.
const maxMessage = 4096

// departure says that a run of a member, and all earlier runs, have ended. A member sends it when it leaves. Other
// agents send it for ForceLeave.
type departure struct {
	Name, ID string
	Run      uint64
	Prune    bool // also hide the member
}

func (m departure) encode() []byte {
	e := encoder{kindDeparture}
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

func decodeTombstones(data []byte) ([]tombstone, error) {
	if len(data) == 0 || data[0] != tombstonesVersion {
		return nil, errors.New("unknown format version")
	}
	d := decoder{rest: data[1:]}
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
