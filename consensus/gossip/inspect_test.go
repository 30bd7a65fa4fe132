package gossip

import (
	"errors"
	"testing"

	"github.com/hashicorp/memberlist"
)

// TestWrongKeyIsRefused and TestAdjacentEncryptionStages check the inspector against real traffic.
func TestInspectorClassifies(t *testing.T) {
	ring, err := memberlist.NewKeyring(nil, key1)
	if err != nil {
		t.Fatal(err)
	}
	plain, strict := &inspector{}, &inspector{keys: &keyring{ring: ring}}
	lenient := &inspector{keys: strict.keys, acceptPlain: true}
	for _, tc := range []struct {
		name  string
		check func([]byte) error
		data  string
		want  string
	}{
		{"ping", plain.checkPacket, "\x00\x82", "ok"},
		{"empty packet", plain.checkPacket, "", "malformed"},
		{"unknown type", plain.checkPacket, "\x4d\x82", "malformed"},
		{"body is not a map", plain.checkPacket, "\x01\x17", "malformed"},
		{"wrong checksum", plain.checkPacket, "\x0c\x00\x00\x00\x00\x00\x82", "malformed"},
		{"plaintext packet refused", strict.checkPacket, "\x00\x82", "key"},
		{"plaintext packet accepted", lenient.checkPacket, "\x00\x82", "ok"},
		{"empty stream", strict.checkStream, "", "ok"},
		{"HTTP request", plain.checkStream, "GET / HTTP/1.1", "malformed"},
		{"encrypted stream without a key", plain.checkStream, "\x0a\x00", "key"},
		{"plaintext stream refused", strict.checkStream, "\x06\x83", "key"},
		{"plaintext stream accepted", lenient.checkStream, "\x06\x83", "ok"},
		{"stream cut off", strict.checkStream, "\x0a\xff\xff\xff\xff\x01", "ok"},
		{"stream with another key", lenient.checkStream, "\x0a\x00\x00\x00\x0e\x01123456789012x", "key"},
	} {
		got := "ok"
		if err := tc.check([]byte(tc.data)); errors.Is(err, errWrongKey) {
			got = "key"
		} else if err != nil {
			got = "malformed"
		}
		if got != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}
