package discovery

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestOnlyTheLastCheckWithAnIDReachesTheServers(t *testing.T) {
	var body registerBody
	err := json.Unmarshal([]byte(`{"Node": "n1", "Address": "10.0.0.1",
		"Check": {"CheckID": "disk", "Name": "first"},
		"Checks": [
			{"CheckID": "disk", "Name": "second"},
			{"CheckID": "load", "Name": "only"},
			{"CheckID": "Disk", "Name": "other"},
			{"CheckID": "disk", "Name": "last"}]}`), &body)
	if err != nil {
		t.Fatal(err)
	}

	register, err := body.command("dc1")
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, check := range register.Checks {
		got = append(got, check.ID+"="+check.Name)
	}
	if got, want := strings.Join(got, " "), "load=only Disk=other disk=last"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
