package raftnet

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
)

// helloFor returns a hello with an empty handshake.
func helloFor(id string) string { return "\xa2" + string([]byte{byte(len(id))}) + id + "\x00\x02{}" }

func TestReadHello(t *testing.T) {
	long := strings.Repeat("i", MaxIDLength)
	for _, tc := range []struct {
		name, sent, id string
		err            error
	}{
		{"an id", helloFor("me") + "rest", "me", nil},
		{"the longest", helloFor(long), long, nil},
		{"nothing", "", "", io.EOF},
		{"cut short", "\xa2\x03me", "", io.ErrUnexpectedEOF},
		{"no length", "\xa2", "", io.EOF},
		{"the hello of the first release", "\xa1\x02me", "", errNoHello},
		{"something else", "\x16\x03\x01", "", errNoHello},
	} {
		if id, err := readHello(strings.NewReader(tc.sent)); id.to != tc.id || !errors.Is(err, tc.err) {
			t.Errorf("%s: %q, %v", tc.name, id.to, err)
		}
	}
}

// Released versions read these keys, so renaming a field must not change them.
func TestHelloWireFormat(t *testing.T) {
	own := Handshake{ID: "a", Last: 1, Commit: 2, Term: 3, Leader: true, CommitTerm: 4, Leads: true}
	ancestry, err := json.Marshal(own.Ancestry)
	if err != nil {
		t.Fatal(err)
	}
	fields := `"ID":"a","History":` + string(ancestry) + `,"Last":1,"Commit":2,"Term":3,"Leader":true,"CommitTerm":4,"Leads":true`
	sized := func(text string) string { return string([]byte{byte(len(text) >> 8), byte(len(text))}) + text }

	got, err := hello{to: "b", handshake: own, queryOnly: true}.encode()
	if want := "\xa2\x01b" + sized(`{`+fields+`,"Ask":true}`); err != nil || string(got) != want {
		t.Errorf("hello is %q, %v; want %q", got, err, want)
	}
	got, err = appendSized(nil, helloReply{Refused: "no", Responder: own})
	if want := sized(`{"Refused":"no","Card":{` + fields + `}}`); err != nil || string(got) != want {
		t.Errorf("reply is %q, %v; want %q", got, err, want)
	}
}
