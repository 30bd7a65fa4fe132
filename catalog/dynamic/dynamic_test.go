package dynamic

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestNames(t *testing.T) {
	for _, tt := range []struct{ text, wire, back string }{
		{"@", "", "@"},
		{"Host.dhcp", "\x04dhcp\x04host", "host.dhcp"},
		{"1.0.0.10.in-addr.arpa.", "\x00\x04arpa\x07in-addr\x0210\x010\x010\x011", "1.0.0.10.in-addr.arpa."},
		{`a\.b.c`, "\x01c\x03a.b", `a\.b.c`},
		{`\000\255`, "\x02\x00\xff", `\000\255`},
		{`\@`, "\x01@", `\@`},
	} {
		n, err := ParseName(tt.text)
		if err != nil || string(n) != tt.wire || n.String() != tt.back {
			t.Errorf("%s is %q, %q, %v", tt.text, string(n), n, err)
		}
		body, err := json.Marshal(n)
		var again Name
		if err != nil || json.Unmarshal(body, &again) != nil || again != n {
			t.Errorf("%s comes back from JSON as %q, %v", tt.text, string(again), err)
		}
	}
	for _, bad := range []string{"", ".", "a..b", ".a", strings.Repeat("a", 64), strings.Repeat("a.", 128), `\999`} {
		if n, err := ParseName(bad); err == nil {
			t.Errorf("%.20q was accepted as %q", bad, string(n))
		}
	}
}

func TestAddress(t *testing.T) {
	for text, want := range map[string]string{
		"4.3.2.1.in-addr.arpa.": "1.2.3.4",
		"3.2.1.in-addr.arpa.":   "invalid IP",
		"4.3.2.1.in-addr.arpa":  "invalid IP",
		"x.3.2.1.in-addr.arpa.": "invalid IP",
		strings.Repeat("1.", 1) + strings.Repeat("0.", 23) + "8.b.d.0.1.0.0.2.ip6.arpa.": "2001:db8::1",
	} {
		n, err := ParseName(text)
		if err != nil {
			t.Fatal(err)
		}
		if a, _ := n.Address(); a.String() != want {
			t.Errorf("%s is the name of %s, want %s", text, a, want)
		}
	}
}

func TestMayWrite(t *testing.T) {
	for _, tt := range []struct {
		pattern string
		yes, no string
	}{
		{"*.dhcp", "host.dhcp a.b.dhcp", "dhcp host host.dhcp.x host.dhcp."},
		{"_acme-challenge.*", "_acme-challenge.www _ACME-challenge.web.service", "_acme-challenge www"},
		{"_acme-challenge", "_acme-challenge", "_acme-challenge.www @"},
		{"a.*.b", "a.x.b a.x.y.b", "a.b a.x.c"},
		{"@", "@", "a"},
		{"*", "a a.b", "@ 1.0.0.10.in-addr.arpa."},
		{"10.1.0.0/16", "9.2.1.10.in-addr.arpa.", "9.2.2.10.in-addr.arpa. 2.1.10.in-addr.arpa. a"},
		{"*.1.10.in-addr.arpa.", "9.2.1.10.in-addr.arpa. 2.1.10.in-addr.arpa.", "9.2.2.10.in-addr.arpa."},
	} {
		k := Key{Name: "k", Algorithm: Algorithms[0], Secret: make(Secret, 32), Names: []string{tt.pattern}}
		if err := k.Check(); err != nil {
			t.Error(err)
		}
		for want, names := range map[bool]string{true: tt.yes, false: tt.no} {
			for text := range strings.FieldsSeq(names) {
				if n, err := ParseName(text); err != nil || k.MayWrite(n) != want {
					t.Errorf("%s and %s: %v, %v", tt.pattern, text, !want, err)
				}
			}
		}
	}
}

func TestCheckKey(t *testing.T) {
	good := func() *Key {
		return &Key{Name: "dhcp-1.example", Algorithm: "hmac-sha512", Secret: make(Secret, 64), Names: []string{"*.dhcp"}, Lifetime: time.Hour}
	}
	if err := good().Check(); err != nil {
		t.Error(err)
	}
	for field, damage := range map[string]func(*Key){
		"Name":      func(k *Key) { k.Name = "a b" },
		"Algorithm": func(k *Key) { k.Algorithm = "hmac-md5" },
		"Secret":    func(k *Key) { k.Secret = k.Secret[:8] },
		"Names[1]":  func(k *Key) { k.Names = []string{"a", "a*"} },
		"Names[0]":  func(k *Key) { k.Names = []string{"*.dhcp.consul."} },
		"Names":     func(k *Key) { k.Names = nil },
		"Lifetime":  func(k *Key) { k.Lifetime = -1 },
	} {
		k := good()
		damage(k)
		if err := k.Check(); err == nil || !strings.HasPrefix(err.Error(), field+": ") {
			t.Errorf("%s: %v", field, err)
		}
	}
}

// Printing or logging a key hides its secret.
func TestSecretsAreHidden(t *testing.T) {
	k := Key{Name: "k", Secret: Secret("0123456789abcdef")}
	var log bytes.Buffer
	slog.New(slog.NewJSONHandler(&log, nil)).Info("key", "key", k, "pointer", &k, "secret", k.Secret)
	slog.New(slog.NewTextHandler(&log, nil)).Info("key", "key", k, "pointer", &k, "secret", k.Secret)
	for _, text := range []string{
		fmt.Sprint(k), fmt.Sprintf("%v %+v %#v %s %x %q", k, k, k, k.Secret, k.Secret, k.Secret), fmt.Sprint(k.Secret, netip.Addr{}), log.String(),
	} {
		for _, secret := range []string{"0123", "MDEy", "3031", "48 49", "0x30"} {
			if strings.Contains(text, secret) {
				t.Errorf("%s reveals the secret", text)
			}
		}
	}
}
