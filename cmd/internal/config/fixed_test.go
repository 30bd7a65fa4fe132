package config

import (
	"reflect"
	"slices"
	"testing"
)

func TestKeepFixed(t *testing.T) {
	for _, c := range []struct {
		running, next string
		waiting       []string
	}{
		{`{"node_name": "a"}`, `{"node_name": "a", "node_meta": {"k": "v"}, "log_level": "debug"}`, nil},
		{`{}`, `{"ports": {"dns": 53, "http": 80}, "retry_join_wan": ["a"], "gossip_wan": {"gossip_nodes": 7}}`,
			[]string{"ports.dns", "ports.http", "retry_join_wan", "gossip_wan.gossip_nodes"}},
		{`{"ca_file": "a"}`, `{"ca_file": "b", "ca_path": "c"}`, []string{"tls"}}, // the shared keys change every endpoint
	} {
		running, _ := built([]byte(c.running))
		next, problems := built([]byte(c.next))
		if waiting := KeepFixed(&running, &next); !slices.Equal(waiting, c.waiting) || problems != nil {
			t.Errorf("%s: %q wait, want %q; problems %v", c.next, waiting, c.waiting, problems)
		}
		next.NodeMeta, next.LogLevel = running.NodeMeta, running.LogLevel
		if !reflect.DeepEqual(next, running) {
			t.Errorf("%s: %v", c.next, differences(next, running))
		}
	}
}
