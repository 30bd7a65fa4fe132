package consensus

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/hashicorp/raft"
)

// Each connection between raft members begins with a hello that names the server it is meant for. Raft knows its peers
// by id and reaches them by address, and trusts whoever answers there. Without the hello, two servers that exchange their
// addresses could get two votes, or vote for themselves in another's name.
//
// The first form, helloMark, is all that 46c727c knows: mark, length of the id, id. The second form goes on with the
// sender's card, and the peer answers with a verdict and its own card before raft's first byte.
const (
	helloMark  = 0xA1 // neither a message type of raft nor the first byte of a protocol that connects by mistake
	helloMark2 = 0xA2
	maxID      = 255
	maxCard    = 16 << 10
)

// greeting is the beginning of a connection.
type greeting struct {
	to   string // id of the server that is meant
	card *card  // of the sender; nil in the first form
	ask  bool   // the sender only wants the answer; no raft messages follow
}

// reply answers a greeting of the second form.
type reply struct {
	Refused string `json:",omitempty"` // why no raft messages are accepted; empty: they are
	Card    card
}

// sentCard is a card on the wire.
type sentCard struct {
	card
	Ask bool `json:",omitempty"`
}

// hello returns a greeting of the first form.
func hello(id string) []byte { return append([]byte{helloMark, byte(len(id))}, id...) }

// encode returns a greeting of the second form.
func (g greeting) encode() ([]byte, error) {
	return appendSized(append([]byte{helloMark2, byte(len(g.to))}, g.to...), sentCard{*g.card, g.ask})
}

// errNoHello tells of a connection that is not raft's at all.
var errNoHello = errors.New("it does not speak raft")

// readHello reads the beginning of a connection.
func readHello(from io.Reader) (g greeting, err error) {
	var head [2]byte
	if _, err := io.ReadFull(from, head[:1]); err != nil {
		return g, err
	}
	if head[0] != helloMark && head[0] != helloMark2 {
		return g, errNoHello
	}
	if _, err := io.ReadFull(from, head[1:]); err != nil {
		return g, err
	}
	id := make([]byte, head[1])
	if _, err := io.ReadFull(from, id); err != nil {
		return g, err
	}
	g.to = string(id)
	if head[0] == helloMark2 {
		var sent sentCard
		if err := readSized(from, &sent); err != nil {
			return g, err
		}
		g.card, g.ask = &sent.card, sent.Ask
	}
	return g, nil
}

// appendSized appends a value as JSON behind its length.
func appendSized(b []byte, value any) ([]byte, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	if len(text) > maxCard {
		return nil, fmt.Errorf("a card of %d bytes, the limit is %d", len(text), maxCard)
	}
	return append(binary.BigEndian.AppendUint16(b, uint16(len(text))), text...), nil
}

// readSized is the inverse of appendSized. Fields that later versions add are skipped.
func readSized(from io.Reader, into any) error {
	var size [2]byte
	if _, err := io.ReadFull(from, size[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint16(size[:])
	if n > maxCard {
		return fmt.Errorf("%w: a card of %d bytes", errNoHello, n)
	}
	text := make([]byte, n)
	if _, err := io.ReadFull(from, text); err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// meant is a member's address as raft hands it to the stream. The id stands before it, so
// that raft does not reuse a connection to another server at the same address.
func meant(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(string(id) + "@" + string(addr))
}

// whom undoes meant.
func whom(target raft.ServerAddress) (id, addr string, err error) {
	at := strings.LastIndexByte(string(target), '@')
	if at < 1 || at > maxID {
		return "", "", fmt.Errorf("raft peer %s: no id, or too long a one", target)
	}
	return string(target[:at]), string(target[at+1:]), nil
}

// Nowhere is the address to list a server under when another server has its address: an address
// belongs to one server only. Such a server is found by [Config.Locate] alone.
func Nowhere(id string) string { return id + nowhere }

// nowhere ends in a name that never resolves (RFC 6761, section 6.4).
const nowhere = ".moved.invalid:1"

var errNowhere = errors.New("the present address of this server is unknown")
