package gossip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"muster/catalog/admission"
)

// memberlist reads a whole message of up to 20 MiB before it decrypts it, and needs about three times that much memory.
// So anybody who reaches the port could exhaust the agent, even without the key. A large message therefore waits for room
// before memberlist sees any of it.
const (
	// smallMessage is the most that a stream may carry without room. It fits a ping, a key request, and the state of a new
	// member or a small pool, so those never wait.
	smallMessage = 64 << 10
	// largestMessage is memberlist's limit, and the most room that one address can hold.
	largestMessage = 20 << 20
	// messageRoom is shared by all large messages. It leaves room for others beside the share of one address.
	messageRoom = 32 << 20

	// plainMemberBytes is more than one member takes in an exchange of state.
	plainMemberBytes = 1 << 10
	// largestPlainMessage limits an estimate that is made with plainMemberBytes. It fits as many members as largestMessage.
	largestPlainMessage = 4 * largestMessage
	// maxPlainHeader is far more than memberlist's own headers take.
	maxPlainHeader = 256
)

// errTooLarge is the error for a header that asks for more than any pool needs.
var errTooLarge = errors.New("the header announces too large a message")

func newMessageGate() *admission.Gate {
	return &admission.Gate{Work: "large gossip messages", Size: messageRoom, PerCaller: largestMessage}
}

// gatedConn is an incoming stream whose first read waits for room for the whole message. It keeps the room until it is
// closed. memberlist reads and closes a stream in one goroutine.
//
// The room is taken in one piece. If messages took it as they arrive, a hundred of them could each get a part, and none
// would finish.
type gatedConn struct {
	net.Conn
	ctx context.Context // ends the wait
	by  *inspector

	message io.Reader // nil before the first read
	err     error     // why the message is not read
	release func()    // nil if the message holds no room
}

// Read implements net.Conn.
func (c *gatedConn) Read(b []byte) (int, error) {
	if c.message == nil && c.err == nil {
		c.message, c.err = c.admit()
	}
	if c.err != nil {
		return 0, c.err
	}
	return c.message.Read(b)
}

// admit reads the header, waits for room if the message is large, and returns the message from its first byte.
func (c *gatedConn) admit() (io.Reader, error) {
	var header bytes.Buffer
	size, err := c.by.announcedSize(io.TeeReader(c.Conn, &header))
	if err != nil {
		return nil, err
	}

	rest := io.LimitReader(c.Conn, int64(size))
	if size <= smallMessage {
		return io.MultiReader(&header, rest), nil
	}

	// Half of the stream's time is left for the exchange itself.
	gate, timeout := c.by.room, c.by.streamTimeout
	room, err := gate.Reserve(c.ctx, admission.Caller{Address: hostOf(c.RemoteAddr())}, size, timeout/2)
	if admission.IsRefusal(err) {
		c.by.log.throttled("room", slog.LevelWarn, "gossip refused: too many large messages at once", "address", c.RemoteAddr().String())
	}
	if err != nil {
		return nil, err
	}

	arrival := room.Receive(rest, size, timeout, func() { _ = c.SetReadDeadline(time.Now()) })
	c.release = func() {
		arrival.Stop()
		room.Leave()
	}
	return io.MultiReader(&header, arrival), nil
}

// Close implements net.Conn.
func (c *gatedConn) Close() error {
	if c.release != nil {
		c.release()
		c.release = nil
	}
	return c.Conn.Close()
}

// announcedSize reads the header of a stream, and returns how many bytes may follow it. That is 0 for a message which
// memberlist refuses by its header alone.
func (in *inspector) announcedSize(stream io.Reader) (int, error) {
	var kind [1]byte
	if _, err := io.ReadFull(stream, kind[:]); err != nil {
		return 0, err
	}

	switch {
	case kind[0] == msgEncrypted && in.keys != nil:
		var size uint32
		if err := binary.Read(stream, binary.BigEndian, &size); err != nil || size > largestMessage {
			return 0, err
		}
		return int(size), nil
	case in.keys != nil && !in.acceptPlain:
		return smallMessage, nil
	}
	return plainSize(kind[0], stream)
}

// plainSize is announcedSize for a message without encryption. Such a message does not state its length, and memberlist
// allocates whatever the counts in its header ask for.
func plainSize(kind byte, stream io.Reader) (int, error) {
	decoder := codec.NewDecoder(io.LimitReader(stream, maxPlainHeader), &codec.MsgpackHandle{})

	var size uint64
	var err error
	switch kind {
	case msgPushPull:
		var header struct{ Nodes, UserStateLen uint32 }
		err = decoder.Decode(&header)
		size = uint64(header.Nodes)*plainMemberBytes + uint64(header.UserStateLen)
	case msgUser:
		var header struct{ UserMsgLen uint32 }
		err = decoder.Decode(&header)
		size = uint64(header.UserMsgLen)
	case msgCompressed: // it may unpack to any size. Only Consul sends these, and is then told why it cannot join
		size = largestMessage
	default:
		size = smallMessage
	}

	if err != nil {
		return 0, err
	}
	if size > largestPlainMessage {
		return 0, errTooLarge
	}
	return int(size), nil
}

// contextOf returns a context that ends when the transport gives a connection up.
func contextOf(c net.Conn) context.Context {
	if tracked, ok := c.(*trackedConn); ok {
		return tracked.ctx
	}
	return context.Background()
}

func hostOf(addr net.Addr) string {
	host, _, _ := net.SplitHostPort(addr.String())
	return host
}
