package doctor

import (
	"testing"
	"time"

	"muster/catalog/api"
)

func TestJudgeDNSSEC(t *testing.T) {
	now := time.Date(2027, 5, 1, 0, 0, 0, 0, time.UTC)
	at := func(days int) *time.Time { t := now.AddDate(0, 0, days); return &t }
	with := func(keys ...api.DNSSECKey) *api.DNSSEC {
		return &api.DNSSEC{Signed: true, Keys: append(keys, api.DNSSECKey{KeyTag: 7, State: "active"}), Zones: make([]api.DNSSECZone, 2)}
	}
	clock := func(off string) []api.AutopilotServerHealth {
		return []api.AutopilotServerHealth{{Name: "s1"}, {Name: "s2", ClockOffset: off}}
	}
	restored := with()
	restored.Restored = true
	for _, v := range []verdict{
		{"well", judgeDNSSEC(with(), clock("1.5s"), now), "ok 2 zones signed with key 7"},
		{"clock", judgeDNSSEC(with(), clock("-5s"), now), "warn the clock of server s2 differs from the leader's by 5s, and signatures are valid only for a limited time"},
		{"bad clock", judgeDNSSEC(with(), clock("2h"), now), "FAIL the clock of server s2 differs from the leader's by 2h0m0s, and signatures are valid only for a limited time"},
		{"restored", judgeDNSSEC(restored, nil, now), "warn the keys come from a snapshot that was restored, and resolvers may have other trust anchors"},
		{"waits", judgeDNSSEC(with(api.DNSSECKey{KeyTag: 3, State: "leaving", Since: *at(-9)}), nil, now), "warn a rollover has been waiting for you since 2027-04-22"},
		{"far", judgeDNSSEC(with(api.DNSSECKey{KeyTag: 3, State: "leaving", Next: at(33)}), nil, now), "ok 2 zones signed with key 7"},
		{"near", judgeDNSSEC(with(api.DNSSECKey{KeyTag: 3, State: "leaving", Next: at(2)}), nil, now),
			"warn key 3 is revoked at 2027-05-03T00:00:00Z. Resolvers that trust no other then reject all answers"},
	} {
		v.try(t)
	}
}
