package command

import (
	"context"
	"encoding/json"
	"fmt"
)

// Author says who asked for a command. It travels beside the command, in the extensions of its log entry. The state
// never reads it, and releases without a timeline ignore it. The fields are those of api.HistoryAuthor.
type Author struct {
	Accessor string   `json:"t,omitempty"`
	Token    string   `json:"-"`
	Key      string   `json:"k,omitempty"`
	Address  string   `json:"a,omitempty"`
	Agent    string   `json:"n,omitempty"`
	Via      []string `json:"v,omitempty"`
	SentWith string   `json:"s,omitempty"`
}

// maxAuthorBytes is far above the size of an honest author.
const maxAuthorBytes = 2 << 10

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
	if len(data) > maxAuthorBytes {
		return nil, fmt.Errorf("the author has %d bytes, the limit is %d", len(data), maxAuthorBytes)
	}
	a := new(Author)
	if err := json.Unmarshal(data, a); err != nil {
		return nil, fmt.Errorf("decode author: %w", err)
	}
	return a, nil
}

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
