package gossip

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"strings"
)

// A label says whom a packet or a stream is meant for. It is a letter for the kind of addressee, followed by the marks of
// one or more members. The empty label means anybody.
type label string

// The kinds of addressee.
const (
	forServer = "s" // the server with the mark
	forClient = "c" // the client with the mark
	forPeer   = "p" // any agent that knows one of the members
)

// A mark is a hash of a node ID, in hexadecimal. The ID itself would take too much of each packet.
type mark string

const (
	markLength = 12
	// maxMarks keeps a label within memberlist's limit of 255 bytes.
	maxMarks = 16
	// labelOverhead is what the label of one member adds to a packet, with memberlist's two bytes before it.
	labelOverhead = 2 + len(forServer) + markLength
)

func markOf(id string) mark {
	sum := sha256.Sum256([]byte(id))
	return mark(hex.EncodeToString(sum[:markLength/2]))
}

// kindOfRole returns the kind of label for a server or a client.
func kindOfRole(isServer bool) string {
	if isServer {
		return forServer
	}
	return forClient
}

// labelOf returns the label for a member. It is empty if the member could not read one.
func labelOf(m Member) label {
	if !m.readsLabels {
		return ""
	}
	return label(kindOfRole(m.Server)) + label(markOf(m.ID))
}

// labelOfPeers returns the label for any agent that knows one of the members. Only the first maxMarks count.
func labelOfPeers(members []Member) label {
	l := label(forPeer)
	for _, m := range members[:min(len(members), maxMarks)] {
		l += label(markOf(m.ID))
	}
	return l
}

// isValid reports whether a label has the length of a kind and some marks. The other methods require that.
func (l label) isValid() bool { return len(l) > 1 && (len(l)-1)%markLength == 0 }

func (l label) kind() string { return string(l[:1]) }

// hasMark reports whether one of the label's marks satisfies wanted.
func (l label) hasMark(wanted func(mark) bool) bool {
	for rest := l[1:]; rest != ""; rest = rest[markLength:] {
		if wanted(mark(rest[:markLength])) {
			return true
		}
	}
	return false
}

// target is an address to join, and the label for the agent that is expected there.
type target struct {
	at    netip.AddrPort
	label label
}

func targetOf(m Member) target { return target{netip.AddrPortFrom(m.Addr, m.Port), labelOf(m)} }

func targetsOf(members []Member) (targets []target) {
	for _, m := range members {
		targets = append(targets, targetOf(m))
	}
	return targets
}

// labelPrefix turns a label into a name that no member can have, because it contains a space.
const labelPrefix = "label "

// forJoin returns the target as NAME/ADDRESS. memberlist's Join hands that name to the transport, so it can carry the label.
func (t target) forJoin() string { return labelPrefix + string(t.label) + "/" + t.at.String() }

// labelIn returns the label in a name from forJoin, and false for the name of a member.
func labelIn(name string) (label, bool) {
	text, found := strings.CutPrefix(name, labelPrefix)
	return label(text), found
}
