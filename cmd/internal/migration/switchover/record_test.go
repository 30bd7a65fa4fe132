package switchover

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"muster/catalog/pkg/checkedjson"
)

// A host may be moved with one release, and moved back with a later one.
func TestARecordOfVersion1Opens(t *testing.T) {
	const stored = `{"Version": 1, "Unit": "consul.service", "ConsulAddr": "127.0.0.1:8500",
		"Before": {
			"Services": {"w1": {"Name": "web", "Address": "10.0.0.1", "Port": 80, "Tags": ["a"]}},
			"Checks": {"up": {"ServiceID": "w1", "Status": "passing"}},
			"Node": "h1", "DNSServer": "127.0.0.1:8600", "DNSDomain": "consul.", "InDNS": ["web.service.consul."]},
		"Copies": [{"From": "/a", "To": "/b", "SHA256": "00"}], "OwnFiles": ["/c"], "Verified": true}`
	want := &record{
		Version: 1, Unit: "consul.service", ConsulAddr: "127.0.0.1:8500",
		Before: baseline{
			registrations: registrations{
				Services: map[string]service{"w1": {Name: "web", Address: "10.0.0.1", Port: 80, Tags: []string{"a"}}},
				Checks:   map[string]check{"up": {ServiceID: "w1", Status: "passing"}},
			},
			Node: "h1", DNSServer: "127.0.0.1:8600", DNSDomain: "consul.", InDNS: []string{"web.service.consul."},
		},
		Copies: []copiedFile{{From: "/a", To: "/b", SHA256: "00"}}, OwnFiles: []string{"/c"}, Verified: true,
	}

	s := &Switch{Root: t.TempDir()}
	if err := os.MkdirAll(s.path(stateDir), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := checkedjson.Write(s.path(recordFile), json.RawMessage(stored)); err != nil {
		t.Fatal(err)
	}

	if got, err := s.readRecord(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
