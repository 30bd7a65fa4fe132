package metrics

import (
	"fmt"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

// seriesOf returns the lines of a scrape that match a pattern.
func seriesOf(t *testing.T, h Health, limit int, pattern string) string {
	t.Helper()
	r, w := New(Build{Datacenter: "dc1"}), httptest.NewRecorder()
	r.LimitNames(limit)
	r.Handler(h).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if _, err := ParseText(w.Body.Bytes()); err != nil || w.Code != 200 {
		t.Fatalf("status %d, %v", w.Code, err)
	}
	lines := regexp.MustCompile(`(?m)^muster_(?:`+pattern+`).*$`).FindAllString(w.Body.String(), -1)
	return strings.NewReplacer("muster_", "", `datacenter="dc1",`, "").Replace(strings.Join(lines, "\n"))
}

func TestSeriesOfHealth(t *testing.T) {
	server := Health{
		Server: true,
		Services: []Service{
			{Name: "api", Passing: 1},
			{Name: "cache", Passing: 2, Critical: 1},
			{Name: "db", Status: Critical},
			{Name: "secret", Status: Critical, Hidden: true},
			{Name: "web", Status: Warning, Passing: 1, Warning: 2, Critical: 4, Maintenance: 5, InDNS: 3, Late: 2},
		},
		Roles: []Role{
			{Service: "cache", Tag: "primary"},
			{Service: "db", Tag: "primary", Status: Critical},
			{Service: "db", Tag: "writer", Status: Critical},
			{Service: "secret", Tag: "primary", Status: Critical, Hidden: true},
		},
		Maintenance: []Maintenance{{Kind: "hold", Name: "zone=a"}, {Kind: "node", Name: "n1"}, {Kind: "node", Name: "secret", Hidden: true}},
	}
	client := Health{Checks: []Check{
		{ID: "disk \"\xff\n"}, {Service: "secret", ID: "up", Status: Warning, Hidden: true}, {Service: "web", ID: "http", Status: Critical},
	}}
	for _, tt := range []struct {
		name          string
		health        Health
		limit         int
		pattern, want string
	}{
		{"one service", server, 9, `.*"web"`, `
service_instances{service="web",status="passing"} 1
service_instances{service="web",status="warning"} 2
service_instances{service="web",status="critical"} 4
service_instances{service="web",status="maintenance"} 5
service_instances_in_dns{service="web"} 3
service_instances_late{service="web"} 2
service_status{service="web"} 1`},
		{"hidden names", server, 9, `.*secret`, ""},
		{"failing services come first", server, 3, `service_status|services_unnamed.* [1-9]`, `
service_status{service="db"} 2
service_status{service="web"} 1
service_status{service="cache"} 0
services_unnamed{reason="limit",status="up"} 1
services_unnamed{reason="hidden",status="down"} 1`},
		{"no names", server, 0, `service_|services_unnamed.*limit`, `
services_unnamed{reason="limit",status="up"} 2
services_unnamed{reason="limit",status="degraded"} 1
services_unnamed{reason="limit",status="down"} 1`},
		{"vacant tags come first", server, 1, `tag_status|tags_vacant`, `
tag_status{service="db",tag="primary"} 2
tags_vacant_unnamed{reason="hidden"} 1
tags_vacant_unnamed{reason="limit"} 1`},
		{"maintenance", server, 1, `maintenance`, `
maintenance_without_end{kind="hold",name="zone=a"} 1
maintenance_without_end{kind="hold",name=""} 0
maintenance_without_end{kind="node",name=""} 2
maintenance_without_end{kind="service",name=""} 0`},
		{"a client has only its checks", client, 9, `service|maintenance|check_status|checks_unnamed.* [1-9]`, `
check_status{check="disk \"�\n",service=""} 0
check_status{check="http",service="web"} 2
checks_unnamed{reason="hidden",status="warning"} 1`},
		{"failing checks come first", client, 1, `check_status|checks_unnamed.*limit.* [1-9]`, `
check_status{check="http",service="web"} 2
checks_unnamed{reason="limit",status="passing"} 1`},
	} {
		if got := seriesOf(t, tt.health, tt.limit, tt.pattern); got != strings.TrimSpace(tt.want) {
			t.Errorf("%s:\n%s\nwant:%s", tt.name, got, tt.want)
		}
	}
}

// BenchmarkScrapeOfServices measures a compressed scrape of a server with more services than it names. BenchmarkCensus in
// catalog/state measures the rest.
func BenchmarkScrapeOfServices(b *testing.B) {
	r, h := New(Build{Datacenter: "dc1"}), Health{Server: true}
	for n := range 10_000 {
		h.Services = append(h.Services, Service{Name: fmt.Sprintf("service-%05d", n), Passing: 10, InDNS: 10})
	}
	request := httptest.NewRequest("GET", "/metrics", nil)
	request.Header.Set("Accept-Encoding", "gzip")
	for b.Loop() {
		r.Handler(h).ServeHTTP(httptest.NewRecorder(), request)
	}
}
