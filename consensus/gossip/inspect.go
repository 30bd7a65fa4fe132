package gossip

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"muster/catalog/admission"
	"muster/metrics"
)

// memberlist's message types. They are part of its wire protocol, which it keeps stable across releases.
const (
	msgPing = iota
	msgIndirectPing
	msgAck
	msgSuspect
	msgAlive
	msgDead
	msgPushPull
	msgCompound
	msgUser
	msgCompressed
	msgEncrypted
	msgNack
	msgChecksummed
)

// maxInspected is how much of an incoming stream is kept for inspection. A longer encrypted message is not checked.
const maxInspected = 1 << 20

var (
	errWrongKey = errors.New("not encrypted with a key of this agent")
	// errCompressed is for a packet without encryption. It could unpack to 40 MiB at each level of nesting, and no release
	// of muster compresses.
	errCompressed = errors.New("the packet is compressed")
)

// inspector is a Transport that reports incoming traffic with a wrong key or an invalid format. memberlist has no
// callback for either. memberlist checks everything again before it accepts it. The inspector also keeps senders
// without the key from taking much memory; see gatedConn. Before all that, it removes the label, and drops what is meant
// for another cluster.
type inspector struct {
	Transport
	keys        *keyring // nil: no encryption
	acceptPlain bool
	log         *asyncLog
	metrics     *metrics.GossipPool
	packets     chan *Packet
	streams     chan net.Conn
	heard       *atomic.Pointer[time.Time] // receives the time of each packet

	acceptsLabel func(l label, from net.Addr) bool

	room          *admission.Gate // for large messages
	streamTimeout time.Duration
}

// PacketCh implements Transport.
func (in *inspector) PacketCh() <-chan *Packet { return in.packets }

// StreamCh implements Transport.
func (in *inspector) StreamCh() <-chan net.Conn { return in.streams }

// run passes packets and streams on to memberlist until ctx ends.
func (in *inspector) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-in.Transport.PacketCh():
			if !in.removeLabel(p) {
				continue
			}
			err := in.checkPacket(p.Buf)
			in.refused(p.From, err)
			if errors.Is(err, errWrongKey) || errors.Is(err, errCompressed) {
				continue // memberlist would only try all keys again, or unpack it
			}
			in.heard.Store(&p.Timestamp)
			select {
			case in.packets <- p:
			case <-ctx.Done():
			}
		case c := <-in.Transport.StreamCh():
			unlabelled := &incomingConn{Conn: c, accepts: in.acceptsLabel}
			select {
			case in.streams <- &gatedConn{Conn: &inspectedConn{Conn: unlabelled, by: in}, ctx: contextOf(c), by: in}:
			case <-ctx.Done():
				_ = c.Close() // the pool is shutting down
			}
		}
	}
}

// removeLabel takes the label off a packet, and reports whether the packet is meant for this pool.
func (in *inspector) removeLabel(p *Packet) bool {
	body, text, err := memberlist.RemoveLabelHeaderFromPacket(p.Buf)
	if err != nil {
		in.refused(p.From, err)
		return false
	}

	p.Buf = body
	return in.acceptsLabel(label(text), p.From)
}

// refused counts and logs the result of a check, unless it is nil.
func (in *inspector) refused(from net.Addr, err error) {
	switch {
	case errors.Is(err, errWrongKey):
		in.metrics.Refused(metrics.RefusedKey)
		in.log.throttled("key", slog.LevelWarn, "gossip refused: not encrypted with a key of this agent", "address", from.String())
	case err != nil:
		in.metrics.Refused(metrics.RefusedMalformed)
		in.log.throttled("malformed", slog.LevelWarn, "gossip refused: not understood", "address", from.String(), "reason", err.Error())
	}
}

// checkPacket returns why memberlist cannot read a packet, or nil. A packet does not show whether it is encrypted, so
// plaintext and a wrong key look the same.
func (in *inspector) checkPacket(b []byte) error {
	encrypted := false
	if in.keys != nil {
		if plain, ok := decrypt(in.keys.keys(), b, nil); ok {
			b = plain
			encrypted = true
		} else if !in.acceptPlain {
			return errWrongKey
		}
	}
	if len(b) >= 5 && b[0] == msgChecksummed {
		if binary.BigEndian.Uint32(b[1:]) != crc32.ChecksumIEEE(b[5:]) {
			return errors.New("the checksum does not match")
		}
		b = b[5:]
	}
	if !encrypted && hasCompressed(b) {
		return errCompressed
	}
	return checkMessage(b, msgPing, msgIndirectPing, msgAck, msgNack, msgSuspect, msgAlive, msgDead, msgCompound, msgUser, msgCompressed)
}

// hasCompressed reports whether a message is compressed, or is a compound of which any part is.
func hasCompressed(b []byte) bool {
	if len(b) < 2 || b[0] != msgCompound {
		return len(b) > 0 && b[0] == msgCompressed
	}

	// A compound has the number of its parts, the length of each in two bytes, and then the parts.
	start := 2 + 2*int(b[1])
	if len(b) < start {
		return false
	}

	rest := b[start:]
	for length := range slices.Chunk(b[2:start], 2) {
		size := min(int(binary.BigEndian.Uint16(length)), len(rest))
		if hasCompressed(rest[:size]) {
			return true
		}
		rest = rest[size:]
	}
	return false
}

// checkStream returns why memberlist cannot read a stream that starts with b, or nil.
func (in *inspector) checkStream(b []byte) error {
	const header = 5 // msgEncrypted and the length of the ciphertext
	switch {
	case len(b) == 0:
		return nil // a port scan, or a health check
	case b[0] != msgEncrypted:
		if in.keys != nil && !in.acceptPlain {
			return errWrongKey
		}
	case in.keys == nil:
		return errWrongKey
	case len(b) < header || uint64(len(b)-header) < uint64(binary.BigEndian.Uint32(b[1:])):
		return nil // the connection broke, or the message is longer than maxInspected
	default:
		var ok bool
		if b, ok = decrypt(in.keys.keys(), b[header:][:binary.BigEndian.Uint32(b[1:])], b[:header]); !ok {
			return errWrongKey
		}
	}
	return checkMessage(b, msgPing, msgPushPull, msgUser, msgCompressed)
}

// checkMessage checks the type of a message and the first byte of its body.
func checkMessage(b []byte, allowed ...byte) error {
	switch {
	case len(b) > 0 && !slices.Contains(allowed, b[0]):
		return fmt.Errorf("message type (%d) is not supported", b[0])
	case len(b) < 2:
		return errTruncated
	case b[0] != msgCompound && b[0] != msgUser && b[1]&0xf0 != 0x80: // all others hold a small msgpack map
		return fmt.Errorf("message of type (%d) cannot be decoded", b[0])
	}
	return nil
}

// decrypt opens a message in memberlist's format: a version byte, a nonce, and AES-GCM ciphertext.
func decrypt(keys [][]byte, b, additional []byte) (plain []byte, ok bool) {
	const header = 1 + 12
	if len(b) < header {
		return nil, false
	}
	for _, key := range keys {
		block, err := aes.NewCipher(key)
		if err != nil {
			continue // the keyring holds only valid keys
		}
		gcm, err := cipher.NewGCM(block)
		if err != nil {
			continue
		}
		if plain, err := gcm.Open(nil, b[1:header], b[header:], additional); err == nil {
			return plain, true
		}
	}
	return nil, false
}

// inspectedConn records what memberlist reads from an incoming stream, and checks it on Close. memberlist reads and
// closes a stream in one goroutine.
type inspectedConn struct {
	net.Conn
	by       *inspector
	received []byte
}

// Read implements net.Conn.
func (c *inspectedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received = append(c.received, b[:min(n, maxInspected-len(c.received))]...)
	return n, err
}

// Close implements net.Conn.
func (c *inspectedConn) Close() error {
	c.by.refused(c.RemoteAddr(), c.by.checkStream(c.received))
	c.received = nil
	return c.Conn.Close()
}
