package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/consensus/certs"
	"muster/consensus/gossip"
)

func TestEvaluateEncryption(t *testing.T) {
	of := func(steps ...string) []Finding {
		var members []api.AgentMember
		for i, step := range steps {
			members = append(members, tagged(member(fmt.Sprintf("s%d", i+1), api.MemberAlive, "1"), api.TagEncryption, step))
		}
		return evaluateEncryption(members)
	}
	const left = "warn gossip is not fully encrypted "
	for _, v := range []findingsCase{
		{"plain", of("off", "", "off"), ""},
		{"encrypted", of("required", "", "required"), ""},
		{"without a key", of("accepted", "off", "off"), left + "(step 1 of 3): there is no key on s2, s3"},
		{"keys for all", of("accepted", "accepted", "sent"), left + "(step 2 of 3): plain text is sent by s1, s2"},
		{"all encrypt", of("sent", "required"), left + "(step 3 of 3): plain text is accepted by s1"},
	} {
		v.check(t)
	}
}

func TestEvaluateKeyring(t *testing.T) {
	const old, new = "b2xkb2xkb2xkb2xkb2xkbw==", "bmV3bmV3bmV3bmV3bmV3bg=="
	ring := func(primary map[string]int, keys map[string]int) api.Keyring {
		return api.Keyring{NumNodes: 4, Keys: keys, PrimaryKeys: primary}
	}
	silent := ring(map[string]int{old: 3}, map[string]int{old: 3})
	silent.WAN, silent.Messages = true, map[string]string{"s4": "timeout"}
	odd, half := ring(map[string]int{old: 3}, map[string]int{old: 3}), ring(map[string]int{old: 3}, map[string]int{old: 3})
	odd.Messages, half.Messages = map[string]string{"s4": string(gossip.OtherKey)}, map[string]string{"s4": gossip.ErrNotEncrypted.Error()}
	lost := api.Keyring{Datacenter: "dc2", NumNodes: 1, Messages: map[string]string{"s1.dc2": "no server is known"}}
	of := func(dc, primary string) api.Keyring {
		return api.Keyring{Datacenter: dc, NumNodes: 1, PrimaryKeys: map[string]int{primary: 1}}
	}
	for _, v := range []findingsCase{
		{"another key", evaluateRing(odd, ""), "FAIL LAN: s4 and this agent have different gossip keys: they will not understand each other once gossip is encrypted"},
		{"no key yet", evaluateRing(half, ""), ""},
		{"same", evaluateRing(ring(map[string]int{old: 4}, map[string]int{old: 4}), ""), "ok LAN: 4 members, the same key on all"},
		{"differ", evaluateRing(ring(map[string]int{old: 3, new: 1}, map[string]int{old: 4, new: 4}), ""), "FAIL LAN: members encrypt with 2 different keys"},
		{"half way", evaluateRing(ring(map[string]int{old: 4}, map[string]int{old: 4, new: 2}), ""), "warn LAN: not every key is on every member: one is on 2 of 4"},
		{"left over", evaluateRing(ring(map[string]int{new: 4}, map[string]int{old: 4, new: 4}), ""), "warn LAN: 2 keys are installed"},
		{"silent", evaluateRing(silent, ""), "warn WAN: 1 of 4 members do not report their keys: s4"},
		{"a lost datacenter", evaluateRing(lost, "dc1"), "warn LAN of dc2: no member reports its keys: no server is known"},
		{"datacenters differ", evaluateRings([]api.Keyring{of("dc1", new), lost, of("dc3", old), of("dc4", new)}), "FAIL datacenters encrypt with different keys: LAN of dc1, LAN of dc4 against LAN of dc3"},
		{"datacenters agree", evaluateRings([]api.Keyring{of("dc3", old), lost, of("dc4", old)}), ""},
		{"filed", evaluateConfiguredKey([]byte("newnewnewnewnewn"), []api.Keyring{ring(map[string]int{new: 4}, nil)}), ""},
		{"filed and forgotten", evaluateConfiguredKey([]byte("oldoldoldoldoldo"), []api.Keyring{ring(map[string]int{new: 4}, nil)}), "warn the key in the files is not the one that members use"},
		{"not filed", evaluateConfiguredKey(nil, []api.Keyring{ring(map[string]int{new: 4}, nil)}), ""},
		{"plain", evaluateUnencrypted("10.0.0.1"), "warn gossip is not encrypted: anyone who can reach port 8301 can join as a server"},
		{"plain at home", evaluateUnencrypted("127.0.0.1"), "ok gossip is not encrypted, but does not leave this machine"},
	} {
		v.check(t)
		for _, f := range v.found {
			if text := fmt.Sprint(f); strings.Contains(text, old) || strings.Contains(text, new) {
				t.Errorf("%s shows a key: %s", v.name, text)
			}
		}
	}
}

func TestEvaluateTLSPorts(t *testing.T) {
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	in := func(days int) time.Time { return now.Add(time.Duration(days)*24*time.Hour + time.Hour) }
	for _, v := range []findingsCase{
		{"none", evaluateTLSPorts([]tlsPort{{name: "server port"}, {name: "https"}}, now), "ok none are in use: the server port uses plain text"},
		{"long", evaluateTLSPorts([]tlsPort{{name: "server port", inUseExpiry: in(300), fileExpiry: in(300)}}, now), "ok server port: until 2027-09-19"},
		{"soon", evaluateTLSPorts([]tlsPort{{name: "https", inUseExpiry: in(20)}}, now), "warn https: expires on 2026-12-13, in 20 days"},
		{"too soon", evaluateTLSPorts([]tlsPort{{name: "https", inUseExpiry: in(1)}}, now), "FAIL https: expires in 25h0m0s, on 2026-11-24"},
		{"over", evaluateTLSPorts([]tlsPort{{name: "https", inUseExpiry: in(-1)}}, now), "FAIL https: expired on 2026-11-22, and it is 2026-11-23T12:00:00Z here"},
		{"the clock is behind", evaluateTLSPorts([]tlsPort{{name: "https", inUseExpiry: in(300), notBefore: "2027-01-01T00:00:00Z"}}, now),
			"FAIL https: not valid before 2027-01-01T00:00:00Z, and it is 2026-11-23T12:00:00Z here"},
		{"a short lifetime that renews", evaluateTLSPorts([]tlsPort{{name: "server port", inUseExpiry: in(1), renews: true}}, now),
			"ok server port: until 2026-11-24, and the agent renews it"},
		{"the renewal fails", evaluateTLSPorts([]tlsPort{{name: "server port", inUseExpiry: in(40), renews: true, renewalErr: "revoked"}}, now),
			"warn server port: expires on 2027-01-02, in 40 days"},
		{"not taken in", evaluateTLSPorts([]tlsPort{{name: "https", inUseExpiry: in(20), fileExpiry: in(300)}}, now),
			"warn https: the files hold newer certificates than the agent uses\nwarn https: expires on 2026-12-13, in 20 days"},
		{"files alone", evaluateTLSPorts([]tlsPort{{name: "https", fileExpiry: in(300), warnings: []string{"key_file k: everyone may read it"}}}, now),
			"warn https: key_file k: everyone may read it\nok https: until 2027-09-19"},
		{"broken", evaluateTLSPorts([]tlsPort{{name: "https", inUseExpiry: in(300), loadErr: errors.New("cert_file: no")}}, now), "FAIL https: cert_file: no"},
		{"not for us", evaluateTLSPorts([]tlsPort{{name: "https", inUseExpiry: in(300), loadErr: fmt.Errorf("key_file: %w", fs.ErrPermission)}}, now),
			"warn https: the files cannot be read: key_file: permission denied\nok https: until 2027-09-19"},
	} {
		v.check(t)
	}
}

func TestTLSPortLoad(t *testing.T) {
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "key.pem")
	made, err := certs.NewAuthority(certs.AuthorityOptions{Lifetime: time.Hour})
	if err == nil {
		err = made.Save(cert, key)
	}
	if err == nil {
		err = os.Chmod(key, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	var d tlsPort
	if d.load(certs.Config{}); !d.fileExpiry.IsZero() || d.loadErr != nil {
		t.Errorf("without certificates: %+v", d)
	}
	d.load(certs.Config{CertFile: cert, KeyFile: key, Datacenter: "dc1", Domain: "consul."})
	if d.loadErr != nil || d.fileExpiry.Before(time.Now()) || len(d.warnings) != 1 || !strings.Contains(d.warnings[0], "everyone") {
		t.Errorf("%+v", d)
	}
	var broken tlsPort
	if broken.load(certs.Config{CertFile: cert, KeyFile: filepath.Join(dir, "none")}); broken.loadErr == nil {
		t.Error("a missing key file is not reported")
	}
}
