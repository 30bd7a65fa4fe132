package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
)

func TestDatacenters(t *testing.T) {
	removed := ""
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.Datacenters = func() []string { return []string{"dc1", "us", "ap", "new"} }
		d.Copy = func(dc string) Copy {
			return map[string]Copy{
				"us": {Age: 20 * time.Millisecond, KnownLeader: true}, "ap": {Age: time.Hour, Old: true, Fitness: catalog.FailoverLost},
				"new": {Missing: true, Fitness: catalog.FailoverStopped, Reason: "by itself"},
			}[dc]
		}
		d.Remove = func(_ context.Context, dc string) error { removed = dc; return nil }
	})
	const list, maintenance = "/v1/operator/datacenters", "/v1/operator/datacenter/maintenance"
	if r := f.do("PUT", maintenance+"?name=us&enable=true", ""); r.status != 409 {
		t.Errorf("while servers do not agree on a list: %d %s", r.status, r.body)
	}
	if _, err := f.consensus.Apply(t.Context(), &command.SetDatacenters{Known: []catalog.Datacenter{
		{Name: "us", Servers: []string{"s1.us", "s9.us"}, RTT: 80 * time.Millisecond, Lineage: catalog.Lineage{1}, Others: []catalog.OtherServer{{Name: "s9.us", Lineage: catalog.Lineage{9}, Leader: "10.0.0.9:8300"}}},
		{Name: "ap", Servers: []string{"s1.ap"}}, {Name: "new"},
	}}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		method, path string
		status       int
		body         string
	}{
		{"PUT", maintenance + "?name=us&enable=true&reason=new+disks", 200, "true"},
		{"PUT", maintenance + "?name=DC1&enable=true", 200, "true"},
		{"PUT", maintenance + "?name=dc1&enable=false", 200, "true"},
		{"PUT", maintenance + "?name=us", 400, "enable: set enable=true or enable=false"},
		{"PUT", maintenance + "?enable=true", 400, "name: say which datacenter, such as name=dc2"},
		{"PUT", maintenance + "?name=eu&enable=true", 404, `no datacenter "eu"`},
		{"DELETE", "/v1/operator/datacenter?name=dc1", 400, `name: "dc1" is the datacenter of this agent`},
		{"DELETE", "/v1/operator/datacenter?name=eu", 404, `no datacenter "eu"`},
		{"DELETE", "/v1/operator/datacenter?name=ap", 200, ""},
	} {
		if r := f.do(tt.method, tt.path, ""); r.status != tt.status || strings.TrimSpace(r.body) != tt.body {
			t.Errorf("%s %s: %d %q, want %d %q", tt.method, tt.path, r.status, r.body, tt.status, tt.body)
		}
	}
	if removed != "ap" {
		t.Errorf("removed %q", removed)
	}
	var all []api.Datacenter
	if err := json.Unmarshal([]byte(f.get(list)), &all); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, d := range all {
		if ago := time.Duration(0); d.LostSince != nil {
			if ago = time.Since(*d.LostSince); ago < 59*time.Minute || ago > 61*time.Minute {
				t.Errorf("%s: lost since %v", d.Name, d.LostSince)
			}
		}
		got = append(got, fmt.Sprintf("%s %v rtt=%s age=%s lost=%v since=%v maintenance=%v %s history=%s others=%v",
			d.Name, d.Servers, d.RTT, d.Age, d.Lost, d.LostSince != nil, d.Maintenance, d.MaintenanceReason, d.History, d.Others))
	}
	want := `dc1 [] rtt= age= lost=false since=false maintenance=false  history= others=[]
us [s1.us s9.us] rtt=80ms age=20ms lost=false since=false maintenance=true new disks history=01000000 others=[{s9.us 09000000 10.0.0.9:8300}]
ap [s1.ap] rtt= age=1h0m0s lost=true since=true maintenance=false  history= others=[]
new [] rtt= age= lost=true since=false maintenance=true by itself history= others=[]`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
}
