package raftnet

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestReadHello(t *testing.T) {
	long := strings.Repeat("i", MaxIDLength)
	for _, tc := range []struct {
		name, sent, id string
		err            error
	}{
		{"an id", string(encodeHelloV1("me")) + "rest", "me", nil},
		{"the longest", string(encodeHelloV1(long)), long, nil},
		{"nothing", "", "", io.EOF},
		{"cut short", "\xa1\x03me", "", io.ErrUnexpectedEOF},
		{"no length", "\xa1", "", io.EOF},
		{"something else", "\x16\x03\x01", "", errNoHello},
	} {
		if id, err := readHello(strings.NewReader(tc.sent)); id.to != tc.id || !errors.Is(err, tc.err) {
			t.Errorf("%s: %q, %v", tc.name, id.to, err)
		}
	}
}
