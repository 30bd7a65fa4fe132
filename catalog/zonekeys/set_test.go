package zonekeys

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func key(n byte) Key {
	public := make([]byte, 64)
	public[0] = n
	return Key{Public: public, Private: Secret{n}}
}

// states formats a set as "1 active, 2 coming".
func states(s *Set) string {
	var out []string
	for _, k := range s.Keys {
		out = append(out, fmt.Sprintf("%d %s", k.Public[0], k.State))
	}
	return strings.Join(out, ", ")
}

func TestRollover(t *testing.T) {
	const day = 24 * time.Hour
	start := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name    string
		timed   bool
		confirm int // the day
		want    map[int]string
	}{
		{"by time", true, -1, map[int]string{
			0: "1 active, 2 coming", 1: "1 leaving, 2 active", 35: "1 leaving, 2 active", 36: "1 revoked, 2 active", 65: "1 revoked, 2 active", 66: "2 active",
		}},
		{"never confirmed", false, -1, map[int]string{1: "1 leaving, 2 active", 300: "1 leaving, 2 active"}},
		{"confirmed at once", false, 0, map[int]string{0: "1 active, 2 coming", 1: "1 leaving, 2 active", 2: "1 revoked, 2 active", 32: "2 active"}},
		{"confirmed late", false, 90, map[int]string{89: "1 leaving, 2 active", 90: "1 revoked, 2 active", 120: "2 active"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, err := New(key(1), DefaultHoldDown, start).Roll(key(2), c.timed, start)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.Roll(key(3), false, start); err == nil {
				t.Error("a second rollover began during the first")
			}
			for d := range 301 {
				if d == c.confirm {
					if s, err = s.Confirm(); err != nil {
						t.Fatal(err)
					}
				}
				s = s.Next(start.Add(time.Duration(d) * day))
				if err := s.Valid(); err != nil {
					t.Fatalf("day %d: %v", d, err)
				}
				if want := c.want[d]; want != "" && states(s) != want {
					t.Errorf("day %d: %s, want %s", d, states(s), want)
				}
			}
		})
	}
}

func TestSecretsDoNotShow(t *testing.T) {
	s := New(key(77), DefaultHoldDown, time.Time{})
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x"} {
		if got := fmt.Sprintf(verb, s.Keys[0].Private); got != "[secret]" {
			t.Errorf("%s shows %s", verb, got)
		}
	}
	if len(s.Redact().Keys[0].Private) > 0 || len(s.Keys[0].Private) == 0 {
		t.Error("Redact left the private key, or took it from the set itself")
	}
}
