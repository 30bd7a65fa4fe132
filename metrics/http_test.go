package metrics

import (
	"testing"
	"time"
)

func TestCerts(t *testing.T) {
	r := New(Build{})
	end := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, tc := range []struct {
		name               string
		server, https, dns time.Time
		want               map[string]float64
	}{
		{"none", time.Time{}, time.Time{}, time.Time{}, map[string]float64{}},
		{"one", end, time.Time{}, time.Time{}, map[string]float64{"server": float64(end.Unix())}},
		{"all", end, end.Add(time.Hour), end.Add(time.Minute), map[string]float64{"server": float64(end.Unix()), "https": float64(end.Unix() + 3600), "dns": float64(end.Unix() + 60)}},
		{"gone", time.Time{}, time.Time{}, time.Time{}, map[string]float64{}},
	} {
		if tc.name != "none" { // "none" tests the initial state
			r.Certs.Set(tc.server, tc.https, tc.dns)
		}
		reading, err := r.Read()
		if err != nil {
			t.Fatal(err)
		}
		seen := 0
		for _, v := range reading.Gauges {
			if v.Name != "muster_certificate_expiry_timestamp_seconds" {
				continue
			}
			seen++
			if want, ok := tc.want[v.Labels["door"]]; !ok || v.Value != want {
				t.Errorf("%s: %v is %v, want %v", tc.name, v.Labels, v.Value, want)
			}
		}
		if seen != len(tc.want) {
			t.Errorf("%s: %d listeners have a certificate, want %d", tc.name, seen, len(tc.want))
		}
	}
}
