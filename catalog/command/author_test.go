package command

import (
	"reflect"
	"strings"
	"testing"
)

// The encoding is stored in raft logs.
func TestAuthorEncoding(t *testing.T) {
	for text, a := range map[string]*Author{
		"":                                   nil,
		"1|||||":                             {},
		"1|t|s|10.0.0.8|::1,10.0.0.2|host|7": {Accessor: "t", SentWith: "s", Address: "10.0.0.8", Via: []string{"::1", "10.0.0.2"}, Agent: "host|7"},
	} {
		if got := string(a.Encode()); got != text || !reflect.DeepEqual(DecodeAuthor(text), a) {
			t.Errorf("%+v is %q, and %q is %+v", a, got, text, DecodeAuthor(text))
		}
	}
}

func TestReceivedAuthorEndsWithThePeer(t *testing.T) {
	for claim, want := range map[string]string{
		"":                                   "1||||10.0.0.2|",
		"2|t||a||n":                          "1||||10.0.0.2|",
		"1|||||" + strings.Repeat("n", 2000): "1||||10.0.0.2|",
		"1|t||a|1,2,3,4,5|n":                 "1|t||a|3,4,5,10.0.0.2|n",
	} {
		if got := string(Received(claim, "10.0.0.2:4711").Encode()); got != want {
			t.Errorf("%.20q: %q, want %q", claim, got, want)
		}
	}
}
