package federation

import (
	"slices"
	"strings"
	"testing"

	"muster/consensus/gossip"
)

func TestMissingFromWAN(t *testing.T) {
	// "s2" is a server alive in this datacenter, others say what they are.
	members := func(words ...string) (out []gossip.Member) {
		for _, w := range words {
			name, is, _ := strings.Cut(w, " ")
			m := gossip.Member{Name: name, ID: "id-" + name, Server: name[0] == 's', Status: gossip.Alive}
			m.Tags = map[string]string{TagWAN: "10.0.0." + name[1:] + ":8302"}
			switch is {
			case "":
			case "remembered":
				m.Remembered = true
			case "off":
				m.Tags = nil
			default:
				m.Status = gossip.Status(is)
			}
			out = append(out, m)
		}
		return out
	}
	const s2, s3 = "10.0.0.2:8302", "10.0.0.3:8302"
	for _, tc := range []struct {
		name           string
		lan, wan, want []string
	}{
		{"alone", []string{"s1"}, []string{"s1"}, nil},
		{"nobody met yet", []string{"s1", "s2", "s3"}, []string{"s1"}, []string{s2, s3}},
		{"all met", []string{"s1", "s2"}, []string{"s1", "s2", "s9"}, nil},
		{"clients take no part, nor servers where it is off", []string{"s1", "c2", "s3 off"}, []string{"s1"}, nil},
		{"the dead and the leaving are left alone", []string{"s1", "s2 failed", "s3 left", "s4 leaving"}, []string{"s1"}, nil},
		{"it leaves there first", []string{"s1", "s2"}, []string{"s1", "s2 leaving"}, nil},
		{"it is back here", []string{"s1", "s2", "s3"}, []string{"s1", "s2 left", "s3 failed"}, []string{s2, s3}},
		{
			"known from before is not met",
			[]string{"s1", "s2", "s3 remembered"}, []string{"s1", "s2 remembered", "s3 remembered"}, []string{s2},
		},
	} {
		if got := addressesOf(missingFromWAN(members(tc.lan...), members(tc.wan...), "id-s1")); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}
