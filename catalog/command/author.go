package command

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
)

// Author says who asked for a command. It travels beside the command, in the extensions of its log entry. The state
// never reads it, and releases without a timeline ignore it. api.HistoryAuthor explains the fields.
type Author struct {
	Accessor string   `json:"t,omitempty"`
	Address  string   `json:"a,omitempty"`
	Agent    string   `json:"n,omitempty"`
	Via      []string `json:"v,omitempty"`
	SentWith string   `json:"s,omitempty"`
}

// maxClaimBytes is far above the size of an honest author.
const maxClaimBytes = 1 << 10

// Encode returns the author as JSON, or nil for nil.
func (a *Author) Encode() []byte {
	if a == nil {
		return nil
	}
	data, _ := json.Marshal(a) // cannot fail: it holds only strings
	return data
}

// DecodeAuthor is the inverse of Encode.
func DecodeAuthor(data []byte) (*Author, error) {
	if len(data) == 0 {
		return nil, nil
	}
	a := new(Author)
	if err := json.Unmarshal(data, a); err != nil {
		return nil, fmt.Errorf("decode author: %w", err)
	}
	return a, nil
}

// maxHops is how many addresses of Via are kept: a client agent, a server, one of another datacenter, and a relay.
const maxHops = 4

// Received returns the author that another agent claims, as received from the peer at host:port. A claim that cannot be
// read counts as none, because attribution must not fail a write.
func Received(claim, peer string) *Author {
	a := new(Author)
	if len(claim) > maxClaimBytes || json.Unmarshal([]byte(claim), a) != nil {
		*a = Author{}
	}
	if host, _, err := net.SplitHostPort(peer); err == nil {
		a.Via = append(a.Via[max(0, len(a.Via)-maxHops+1):], host)
	}
	return a
}

// AuthorHeader carries an encoded author between agents.
const AuthorHeader = "Muster-Author"

type authorKey struct{}

// WithAuthor returns a context whose commands are attributed to an author. The author must not be modified afterwards.
func WithAuthor(ctx context.Context, a *Author) context.Context {
	return context.WithValue(ctx, authorKey{}, a)
}

// AuthorIn returns the author of a context, or nil.
func AuthorIn(ctx context.Context) *Author {
	a, _ := ctx.Value(authorKey{}).(*Author)
	return a
}
