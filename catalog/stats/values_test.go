package stats

import (
	"errors"
	"maps"
	"reflect"
	"testing"
	"time"
)

// The texts are those of released agents. Commands and scripts of other releases depend on them.
func TestFormsOnTheWire(t *testing.T) {
	noon := time.Date(2027, 1, 2, 13, 0, 0, 0, time.FixedZone("CET", 3600))

	got := Values{}
	got.SetText(LeaderAddr, "")
	got.SetFlag(IsLeader, true)
	got.SetInt(LAN.Alive(), 3)
	got.SetUint(CatalogIndex, 1<<40)
	got.SetDuration(Clock("10.0.0.1:8300"), -65*time.Second)
	got.SetTime(HTTPSPort.Expires(), noon)
	got.SetList(GoneTokens, map[string]string{"web.1": "ACL not found"})
	got.SetList(LogProblems, nil)
	got.AddGroup(ZoneGroup, nil)
	got.SetProblem(FeedError, errors.New("EOF"), CutOff)

	want := Values{
		"consul":      {"leader_addr": "", "leader": "true"},
		"serf_lan":    {"alive": "3"},
		"catalog":     {"index": "1099511627776"},
		"clocks":      {"10.0.0.1:8300": "-1m5s"},
		"tls":         {"https_expires": "2027-01-02T12:00:00Z"},
		"acl":         {"gone token of web.1": "ACL not found"},
		"dns_zone":    {},
		"view":        {"error": "EOF"},
		"error_codes": {"view.error": "cut_off"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestReading(t *testing.T) {
	v := Values{
		"config": {"mistakes": "0"},
		"acl":    {"refused service a": "denied", "dns_accessor": "x"},
		"view":   {"error": "EOF"},
	}

	if n, ok := v.Int(Mistakes); n != 0 || !ok {
		t.Errorf("a zero reads as %d, %v", n, ok)
	}
	if _, ok := Values(nil).Int(Mistakes); ok {
		t.Error("a missing figure reads as present")
	}
	if got := v.List(Refused); !maps.Equal(got, map[string]string{"service a": "denied"}) {
		t.Errorf("the list has %v", got)
	}
	if got := v.Problem(FeedError); got != (Problem{Text: "EOF"}) {
		t.Errorf("the error of an older agent reads as %+v", got)
	}
}
