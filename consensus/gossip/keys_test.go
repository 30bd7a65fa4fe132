package gossip

import (
	"bytes"
	"encoding/base64"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"

	"muster/contrib/testkit/testwait"
	"muster/metrics"
)

var key1, key2, key3 = bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 16), bytes.Repeat([]byte{3}, 24)

func base64Key(key []byte) string { return base64.StdEncoding.EncodeToString(key) }

// A key is rotated in a running pool, and the new key survives a restart.
func TestRotation(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		dir := t.TempDir()
		pools := form(t, network.agent("a", withKeys(key1), withDir(dir)), network.agent("b", withKeys(key1)), network.agent("c", withKeys(key1)))
		a, ctx := pools[0], testwait.Context(t)
		report, err := a.ListKeys(ctx)
		if want := (KeyReport{3, 3, map[string]int{base64Key(key1): 3}, map[string]int{base64Key(key1): 3}, map[string]string{}}); err != nil || !reflect.DeepEqual(report, want) {
			t.Errorf("list: %+v, %v", report, err)
		}
		if _, err := a.UseKey(ctx, key2); err == nil {
			t.Error("a key was used that nobody has")
		}
		if report, err = pools[1].InstallKey(ctx, key2); err != nil || report.Keys[base64Key(key2)] != 3 || report.Primary[base64Key(key1)] != 3 {
			t.Errorf("install: %+v, %v", report, err)
		}
		if report, err = a.RemoveKey(ctx, key1); err == nil || len(report.Errors) != 3 || !strings.Contains(report.Errors["b"], "encrypts") {
			t.Errorf("removal of the primary: %+v, %v", report, err)
		}
		if report, err = pools[2].UseKey(ctx, key2); err != nil || report.Primary[base64Key(key2)] != 3 || report.Replies != 3 {
			t.Errorf("use: %+v, %v", report, err)
		}
		if report, err = a.RemoveKey(ctx, key1); err != nil || report.Keys[base64Key(key1)] != 0 || report.Keys[base64Key(key2)] != 3 {
			t.Errorf("remove: %+v, %v", report, err)
		}
		if report, err = a.RemoveKey(ctx, key1); err != nil || report.Keys[base64Key(key2)] != 3 {
			t.Errorf("second removal, as of one that did not reach all: %+v, %v", report, err)
		}
		if _, err = a.InstallKey(ctx, []byte("short")); err == nil {
			t.Error("a key of 5 bytes was installed")
		}
		if err := pools[1].SetTags(map[string]string{"after": "1"}); err != nil {
			t.Fatal(err)
		}
		await(t, a, "news under the new key", func(m map[string]Member) bool { return m["b"].Tags["after"] == "1" && all(m, Alive) })

		stop(t, a)
		path := filepath.Join(dir, keyringFile)
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%v, %v", info, err)
		}
		var j logBuffer
		again := start(t, network.agent("a", withKeys(key1), withDir(dir), withLog(&j)))
		await(t, again, "the others, by the kept key", func(m map[string]Member) bool { return len(m) == 3 && all(m, Alive) })
		if len(j.lines("keyring.json takes precedence")) != 1 {
			t.Errorf("the differing key was not logged once: %v", j.lines())
		}
		stop(t, again)
		if err := os.WriteFile(path, []byte("{}"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := New(agent("a", withDir(dir))); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("a damaged keyring, and no key in the configuration: %v", err)
		}
		again = start(t, network.agent("a", withKeys(key1), withDir(dir), withLog(&j)))
		if got := again.keyManager.keys.keys(); len(got) != 1 || !bytes.Equal(got[0], key1) || len(j.lines("damaged file is not used")) != 1 {
			t.Errorf("a damaged keyring, and a key in the configuration: %d keys, log %v", len(got), j.lines())
		}
		stop(t, again)
	})
}

// An unreachable member is reported, and no key change cuts a member off.
func TestKeysUnanswered(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("a", withKeys(key1)), network.agent("b", withKeys(key1)))
		stop(t, pools[1])
		report, err := pools[0].InstallKey(testwait.Context(t), key2)
		if err == nil || report.Members != 2 || report.Replies != 1 || !strings.Contains(report.Errors["b"], "could not be asked") || report.Keys[base64Key(key2)] != 1 {
			t.Errorf("%+v, %v", report, err)
		}
		awaitStatus(t, pools[0], "b", Failed)
		lacks := start(t, network.agent("lacks", withKeys(key1)))
		join(t, lacks, pools[0])
		awaitStatus(t, pools[0], "lacks", Alive)
		if report, err = pools[0].UseKey(testwait.Context(t), key2); err == nil || !strings.Contains(report.Errors["lacks"], "not installed") || report.Primary[base64Key(key1)] != 2 {
			t.Errorf("use of a key that one lacks: %+v, %v", report, err)
		}
		if err := lacks.keyManager.keys.change(keyInstall, key2); err != nil {
			t.Fatal(err)
		}
		if err := lacks.keyManager.keys.change(keyUse, key2); err != nil {
			t.Fatal(err)
		}
		if report, err = pools[0].RemoveKey(testwait.Context(t), key2); err == nil || !strings.Contains(report.Errors["lacks"], "encrypts") || report.Keys[base64Key(key2)] != 2 {
			t.Errorf("removal of a key that one encrypts with: %+v, %v", report, err)
		}
		if _, err := start(t, network.agent("c")).ListKeys(t.Context()); !errors.Is(err, ErrNotEncrypted) {
			t.Errorf("without a key: %v", err)
		}
	})
}

// Key requests work between members that do not know each other yet.
func TestKeysBetweenNewMembers(t *testing.T) {
	asks, answers := start(t, agent("asks", withKeys(key1))), start(t, agent("answers", withKeys(key1)))
	asks.members.markAlive("answers", answers.addr, answers.selfMeta())
	for _, known := range []string{"not at all", "at an address it has left"} {
		report, err := asks.InstallKey(testwait.Context(t), key2)
		if err != nil || report.Replies != 2 || report.Keys[base64Key(key2)] != 2 {
			t.Errorf("known %s: %+v, %v", known, report, err)
		}
		answers.members.markAlive("asks", netip.MustParseAddrPort("127.0.0.1:1"), asks.selfMeta())
		answers.members.markDead("asks")
	}
}

func TestKeyringChanges(t *testing.T) {
	for _, tc := range []struct {
		name string
		op   keyOp
		key  []byte
		want string // the remaining keys, or an error
	}{
		{"list", keyList, nil, "\x01\x02\x03"},
		{"has", keyHas, key3, "\x01\x02\x03"},
		{"has not", keyHas, []byte{9}, "not installed"},
		{"spare", keyNotPrimary, key2, "\x01\x02\x03"},
		{"spare, not there", keyNotPrimary, []byte{9}, "\x01\x02\x03"},
		{"not spare", keyNotPrimary, key1, "encrypts"},
		{"install what is there", keyInstall, key2, "\x01\x02\x03"},
		{"use", keyUse, key3, "\x03\x01\x02"},
		{"remove from the middle", keyRemove, key2, "\x01\x03"},
		{"remove the last", keyRemove, key3, "\x01\x02"},
		{"remove the primary", keyRemove, key1, "encrypts"},
		{"remove another", keyRemove, []byte{9}, "\x01\x02\x03"},
		{"use another", keyUse, []byte{9}, "not installed"},
		{"install a bad one", keyInstall, []byte{9}, "key size"},
	} {
		ring, err := memberlist.NewKeyring([][]byte{key2, key3}, key1)
		if err != nil {
			t.Fatal(err)
		}
		k := &keyring{ring: ring}
		var got strings.Builder
		if err := k.change(tc.op, tc.key); err != nil {
			got.WriteString(err.Error())
		} else {
			for _, key := range k.keys() {
				got.WriteByte(key[0])
			}
		}
		if !strings.Contains(got.String(), tc.want) || len(tc.want) < 4 && got.String() != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got.String(), tc.want)
		}
	}
	full := &keyring{ring: &memberlist.Keyring{}}
	for i := range maxKeys + 1 {
		err := full.change(keyInstall, bytes.Repeat([]byte{byte(i)}, 16))
		if (err != nil) != (i == maxKeys) {
			t.Errorf("key %d: %v", i, err)
		}
	}
}

// Peers without encryption or with another key are refused. One log line names their address.
func TestWrongKeyIsRefused(t *testing.T) {
	for name, change := range map[string]func(*Config){"in the clear": func(*Config) {}, "another key": withKeys(key2)} {
		t.Run(name, func(t *testing.T) {
			var j logBuffer
			reg := metrics.New(metrics.Build{})
			a := start(t, agent("a", withKeys(key1), withLog(&j), func(c *Config) { c.Metrics = reg.Gossip.LAN }))
			b := start(t, agent("b", change))
			list := b.running()
			for range 5 {
				if n, err := b.Join(t.Context(), []string{a.Addr().String()}); n != 0 || err == nil {
					t.Errorf("%d, %v", n, err)
				}
				if err := list.SendBestEffort(toNode(Member{Name: "a", Addr: a.Addr().Addr(), Port: a.Addr().Port()}), []byte{kindDeparture}); err != nil {
					t.Error(err)
				}
			}
			testwait.Until(t, "ten refusals", func() bool { return metricValue(t, reg, "muster_gossip_refused_total", "key") == 10 })
			stop(t, a) // flushes the log
			if lines := j.lines("not encrypted with a key of this agent", "address=127.0.0.1:"); len(lines) != 1 {
				t.Errorf("lines: %v", lines)
			}
			if len(a.Members()) != 1 {
				t.Errorf("members: %v", a.Members())
			}
		})
	}
}

func TestMalformed(t *testing.T) {
	var j logBuffer
	reg := metrics.New(metrics.Build{})
	pools := form(t, agent("a", withLog(&j), func(c *Config) { c.Metrics = reg.Gossip.LAN }), agent("b"))
	list := pools[1].running()
	to := toNode(byName(pools[1])["a"])
	for _, msg := range [][]byte{{0}, {kindDeparture, 200}, {kindKeyRequest}, {kindKeyReply}, make([]byte, maxMessage+1)} {
		if err := list.SendReliable(to, msg); err != nil {
			t.Error(err)
		}
	}
	testwait.Until(t, "five refusals", func() bool { return metricValue(t, reg, "muster_gossip_refused_total", "malformed") == 5 })
	stop(t, pools[0]) // flushes the log
	if lines := j.lines("not understood"); len(lines) != 1 {
		t.Errorf("lines: %v", lines)
	}
}
