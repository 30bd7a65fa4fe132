package cookie

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"testing"
	"time"
)

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func secret(t testing.TB, s string) (k [16]byte) {
	t.Helper()
	copy(k[:], unhex(t, s))
	return k
}

// TestCookieVectors uses the examples of RFC 9018, appendix A.
func TestCookieVectors(t *testing.T) {
	const old, young = "dd3bdf9344b678b185a6f5cb60fca715", "445536bcd2513298075a5d379663c962"
	const first = "e5e973e5a6b2a43f48e7dc849e37bfcf"
	for name, c := range map[string]struct {
		current, previous string
		from              string
		query             string
		now               int64
		state             State
		reply             string
	}{
		"A.1 learning": {
			current: first, from: "198.51.100.100", now: 1559731985,
			query: "2464c4abcf10c957", state: ClientOnly,
			reply: "2464c4abcf10c957010000005cf79f111f8130c3eee29480",
		},
		"A.2 renewed after 40 minutes": {
			current: first, from: "198.51.100.100", now: 1559734385,
			query: "2464c4abcf10c957010000005cf79f111f8130c3eee29480", state: Good,
			reply: "2464c4abcf10c957010000005cf7a871d4a564a1442aca77",
		},
		"A.3 reserved octets count, and it is too old": {
			current: first, from: "203.0.113.203", now: 1559734700,
			query: "fc93fc62807ddb8601abcdef5cf78f71a314227b6679ebf5", state: Bad,
			reply: "fc93fc62807ddb86010000005cf7a9acf73a7810aca2381e",
		},
		"A.4 secret rolled over": {
			current: young, previous: old, from: "2001:db8:220:1:59de:d0f4:8769:82b8", now: 1559741961,
			query: "22681ab97d52c298010000005cf7c57926556bd0934c72f8", state: Good,
			reply: "22681ab97d52c298010000005cf7c609a6bb79d16625507a",
		},
	} {
		t.Run(name, func(t *testing.T) {
			now, from := time.Unix(c.now, 0), netip.MustParseAddr(c.from)
			checker := New(now)
			checker.secrets.Store(&secretPair{current: secret(t, c.current), previous: secret(t, c.previous), since: now})
			state, reply := checker.Answer(nil, unhex(t, c.query), from, now)
			if state != c.state || hex.EncodeToString(reply) != c.reply {
				t.Errorf("state %d, reply %x; want %d, %s", state, reply, c.state, c.reply)
			}
		})
	}
	// The cookie of A.3 has a valid hash, but has expired.
	s := secretPair{current: secret(t, first)}
	state, _ := s.verify(unhex(t, "fc93fc62807ddb8601abcdef5cf78f71a314227b6679ebf5"), netip.MustParseAddr("203.0.113.203"), time.Unix(1559728000, 0))
	if state != Good {
		t.Errorf("A.3 in its time: state %d", state)
	}
}

func TestCookieLife(t *testing.T) {
	born := time.Unix(1<<32-100, 0) // the timestamp wraps soon after
	from := netip.MustParseAddr("192.0.2.1")
	checker := New(born)
	_, made := checker.Answer(nil, unhex(t, "0102030405060708"), from, born)
	damaged := slices.Clone(made)
	damaged[20] ^= 1
	for name, c := range map[string]struct {
		cookie []byte
		from   netip.Addr
		after  time.Duration
		state  State
		same   bool // the reply repeats it
	}{
		"fresh":           {made, from, time.Second, Good, true},
		"mapped address":  {made, netip.MustParseAddr("::ffff:192.0.2.1"), time.Second, Good, true},
		"half an hour":    {made, from, renewAge, Good, true},
		"a little older":  {made, from, renewAge + time.Second, Good, false},
		"an hour":         {made, from, maxAge, Good, false},
		"too old":         {made, from, maxAge + time.Second, Bad, false},
		"clock set back":  {made, from, -maxAhead, Good, true},
		"from the future": {made, from, -maxAhead - time.Second, Bad, false},
		"another address": {made, netip.MustParseAddr("192.0.2.2"), time.Second, Bad, false},
		"damaged":         {damaged, from, time.Second, Bad, false},
		"another length":  {made[:20], from, time.Second, Bad, false},
		"another version": {append(slices.Clone(made[:8]), append([]byte{2}, made[9:]...)...), from, 0, Bad, false},
	} {
		state, reply := checker.Answer(nil, c.cookie, c.from, born.Add(c.after))
		if same := slices.Equal(reply, c.cookie); state != c.state || same != c.same {
			t.Errorf("%s: state %d, repeated %t; want %d, %t", name, state, same, c.state, c.same)
		}
		if again, _ := checker.Answer(nil, reply, c.from, born.Add(c.after)); again != Good {
			t.Errorf("%s: the reply's own cookie is in state %d", name, again)
		}
	}
}

// TestCookieSecrets checks that secrets rotate daily, and that the previous one stays valid.
func TestCookieSecrets(t *testing.T) {
	now, from := time.Unix(1_700_000_000, 0), netip.MustParseAddr("2001:db8::1")
	checker := New(now)
	now = now.Add(secretAge - time.Minute)
	_, made := checker.Answer(nil, unhex(t, "0102030405060708"), from, now)
	before := checker.at(now)
	now = now.Add(2 * time.Minute)
	if checker.at(now) == before || checker.at(now) != checker.at(now.Add(time.Hour)) {
		t.Error("the secrets did not rotate exactly once")
	}
	if state, reply := checker.Answer(nil, made, from, now); state != Good || slices.Equal(reply, made) {
		t.Errorf("a cookie of the previous secret: state %d, renewed %t", state, !slices.Equal(reply, made))
	}
	if other := New(now); other.at(now).current == checker.at(now).current {
		t.Error("two servers share a secret")
	}
	for n := range 60 {
		if want := n == 8 || n >= 16 && n <= 40; Option(make([]byte, n)).WellFormed() != want {
			t.Errorf("length %d: well-formed %t", n, !want)
		}
	}
}
