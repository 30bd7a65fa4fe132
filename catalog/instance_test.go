package catalog

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func ttl(d time.Duration) *time.Duration { return &d }

func TestValidateDNS(t *testing.T) {
	for _, tt := range []struct {
		name string
		dns  InstanceDNS
		want string // fields with problems
	}{
		{"everything", InstanceDNS{65535, ttl(30 * time.Second), []string{"h2", "h3", "http/1.1"}, 1}, ""},
		{"zeros", InstanceDNS{0, ttl(0), nil, 0}, ""},
		{"priorities", InstanceDNS{Priority: 65536}, "dns.priority"},
		{"negative", InstanceDNS{-1, ttl(-time.Second), nil, -1}, "dns.priority dns.address_limit dns.ttl"},
		{"half a second", InstanceDNS{TTL: ttl(1500 * time.Millisecond)}, "dns.ttl"},
		{"no TTL", InstanceDNS{TTL: ttl(1 << 31 * time.Second)}, "dns.ttl"},
		{"protocols", InstanceDNS{ALPN: []string{"h2", "", "h 3", "h\xc3\xa4", strings.Repeat("x", 256), "h2"}}, "dns.alpn dns.alpn dns.alpn dns.alpn dns.alpn"},
		{"many", InstanceDNS{ALPN: strings.Split("abcdefghijklmnopq", "")}, "dns.alpn"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			def := ServiceDefinition{Name: "a", DNS: &tt.dns}
			if got := fields(def.Validate()); got != tt.want {
				t.Errorf("problems in %q, want %q", got, tt.want)
			}
		})
	}
}

func TestPriority(t *testing.T) {
	for text, want := range map[string]int{`{}`: DefaultPriority, `{"DNS":{"Priority":0}}`: 0, `{"DNS":{"Priority":10}}`: 10} {
		var i Instance
		if err := json.Unmarshal([]byte(text), &i); err != nil {
			t.Fatal(err)
		}
		if got := i.Priority(); got != want {
			t.Errorf("%s has priority %d, want %d", text, got, want)
		}
	}
}
