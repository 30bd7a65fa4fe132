package doctor

import (
	"strings"
	"testing"
)

func TestSecondaries(t *testing.T) {
	for _, tt := range []struct {
		stats map[string]string
		leads bool
		level Level
		says  string
	}{
		{nil, false, OK, "provides no copies"},
		{map[string]string{"serial": "7"}, true, OK, "none are listed"},
		{map[string]string{"serial": "7"}, false, OK, "10.0.0.1:8300"},
		{map[string]string{"serial": "7", "secondary 10.0.0.53 consul.": "serial 7, up to date"}, true, OK, "10.0.0.53 consul. (serial 7)"},
		{map[string]string{"serial": "7", "secondary 10.0.0.53 consul.": "serial 5, behind for 3s"}, true, Warn, "behind for 3s"},
		{map[string]string{"serial": "7", "settings_differ": "dns_config.node_ttl"}, false, Warn, "dns_config.node_ttl"},
	} {
		found := evaluateSecondaries(tt.stats, tt.leads, "10.0.0.1:8300")
		if len(found) != 1 || found[0].Level != tt.level || !strings.Contains(found[0].Text, tt.says) {
			t.Errorf("%v: %v", tt.stats, found)
		}
	}
}
