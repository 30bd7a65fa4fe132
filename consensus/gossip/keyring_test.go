package gossip

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"muster/contrib/testkit/testwait"
	"muster/metrics"
)

func acceptPlain(c *Config) { c.AcceptPlain = true }
func sendPlain(c *Config)   { c.AcceptPlain, c.SendPlain = true, true }

// stages are the configurations of a migration from plaintext to encrypted gossip, in order.
var stages = []struct {
	is     Encryption
	change []func(*Config)
}{
	{EncryptionOff, nil},
	{EncryptionAccepted, []func(*Config){withKeys(key1), sendPlain}},
	{EncryptionSent, []func(*Config){withKeys(key1), acceptPlain}},
	{EncryptionRequired, []func(*Config){withKeys(key1)}},
}

// Agents in the same or in adjacent stages exchange packets and streams, and refuse nothing.
func TestAdjacentEncryptionStages(t *testing.T) {
	t.Parallel()
	for i := range stages {
		for _, j := range []int{i, i + 1} {
			if j == len(stages) {
				continue
			}
			x, y := stages[i], stages[j]
			t.Run(x.is.String()+" and "+y.is.String(), func(t *testing.T) {
				t.Parallel()
				reg := metrics.New(metrics.Build{})
				counted := func(c *Config) { c.Metrics = reg.Gossip.LAN }
				pools := form(t, agent("x", append(x.change, counted)...), agent("y", append(y.change, counted)...), agent("z", append(x.change, counted)...))
				for _, p := range pools { // tags set after the join travel in packets
					if err := p.SetTags(map[string]string{"news": "of " + p.cfg.Name}); err != nil {
						t.Fatal(err)
					}
				}
				for _, p := range pools {
					await(t, p, "news of all", func(m map[string]Member) bool {
						return m["x"].Tags["news"] == "of x" && m["y"].Tags["news"] == "of y" && m["z"].Tags["news"] == "of z" &&
							m["x"].Encryption == x.is && m["y"].Encryption == y.is && all(m, Alive)
					})
				}
				for _, reason := range []string{"key", "malformed"} {
					if n := metricValue(t, reg, "muster_gossip_refused_total", reason); n != 0 {
						t.Errorf("%v messages were refused: %s", n, reason)
					}
				}
			})
		}
	}
}

// A member that fails only because of its encryption settings is told apart from a dead one.
func TestMismatches(t *testing.T) {
	other := []func(*Config){withKeys(key2)}
	for _, tc := range []struct {
		name   string
		x, y   []func(*Config)
		ofX    Mismatch // what y reports about x
		ofY    Mismatch
		reason string
	}{
		{name: "off and sent", x: stages[0].change, y: stages[2].change, ofX: NoKeyThere, ofY: NoKeyHere},
		{name: "off and required", x: stages[0].change, y: stages[3].change, ofX: PlainSent, ofY: NoKeyHere},
		{name: "accepted and required", x: stages[1].change, y: stages[3].change, ofX: PlainSent, ofY: PlainRefused},
		{name: "two keys", x: other, y: stages[3].change, ofX: OtherKey, ofY: OtherKey},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				x, y := start(t, network.agent("x", tc.x...)), start(t, network.agent("y", tc.y...))
				for _, p := range []struct {
					pool, other *Pool
					name        string
					want        Mismatch
				}{{x, y, "y", tc.ofY}, {y, x, "x", tc.ofX}} {
					// They knew each other before the keys were changed.
					p.pool.members.markAlive(p.name, p.other.addr, p.other.selfMeta())
					p.pool.members.markDead(p.name)
					await(t, p.pool, p.name+": "+string(p.want), func(m map[string]Member) bool { return m[p.name].Mismatch == p.want })
				}
				stop(t, x)
				await(t, y, "x is dead", func(m map[string]Member) bool { return m["x"].Mismatch == "" && m["x"].Status == Failed })
			})
		})
	}
}

// While plaintext is accepted, keys are neither sent nor changed, because anybody could read or send the messages.
func TestKeysWhilePlainTextIsAccepted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("a", withKeys(key1), sendPlain), network.agent("b", withKeys(key1), sendPlain), network.agent("odd", withKeys(key2), sendPlain), network.agent("none"))
		report, err := pools[0].ListKeys(testwait.Context(t))
		want := KeyReport{
			Members: 4, Replies: 4, Keys: map[string]int{base64Key(key1): 2}, Primary: map[string]int{base64Key(key1): 2},
			Errors: map[string]string{"odd": string(OtherKey), "none": ErrNotEncrypted.Error()},
		}
		if err == nil || !reflect.DeepEqual(report, want) {
			t.Errorf("%+v, %v, want %+v", report, err, want)
		}
		for name, do := range map[string]func() (KeyReport, error){
			"install": func() (KeyReport, error) { return pools[0].InstallKey(testwait.Context(t), key3) },
			"use":     func() (KeyReport, error) { return pools[0].UseKey(testwait.Context(t), key1) },
			"remove":  func() (KeyReport, error) { return pools[0].RemoveKey(testwait.Context(t), key3) },
		} {
			if _, err := do(); !errors.Is(err, ErrPlainAccepted) {
				t.Errorf("%s: %v", name, err)
			}
		}
		for op := keyInstall; op <= keyNotPrimary; op++ {
			if r := pools[1].keyManager.apply(keyRequest{Op: op, Key: key3}); r.Err != ErrPlainAccepted.Error() {
				t.Errorf("%s, asked by another: %q", op, r.Err)
			}
		}
		r := pools[1].keyManager.apply(keyRequest{Op: keyList})
		r.hideKeys()
		if strings.Contains(string(r.encode()), string(key1)) {
			t.Error("a reply in plain text holds the key")
		}
	})
}
