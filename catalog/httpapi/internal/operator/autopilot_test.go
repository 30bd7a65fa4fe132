package operator

import (
	"testing"

	"muster/catalog/api"
)

func TestTolerance(t *testing.T) {
	server := map[byte]api.AutopilotServerHealth{'V': {Voter: true, Healthy: true}, 'v': {Voter: true}, 'N': {Healthy: true}, 'n': {}}
	for servers, want := range map[string]struct {
		healthy bool
		spare   int
	}{
		"": {false, 0}, "V": {true, 0}, "VV": {true, 0}, "VVV": {true, 1}, "VVv": {false, 0}, "Vvv": {false, 0},
		"VVN": {false, 0}, "VVVN": {false, 1}, "VVVn": {false, 1}, "VVVVV": {true, 2}, "VVVVv": {false, 1}, "VVVVVV": {true, 2},
	} {
		var list []api.AutopilotServerHealth
		for i := range len(servers) {
			list = append(list, server[servers[i]])
		}
		if healthy, spare := Tolerance(list); healthy != want.healthy || spare != want.spare {
			t.Errorf("%q: healthy %v, tolerance %d, want %+v", servers, healthy, spare, want)
		}
	}
}
