package resolve

import "testing"

func TestExpandName(t *testing.T) {
	for _, test := range []struct{ typed, qtype, want string }{
		{"web", "A", "web.service.consul."},
		{"db.node.consul", "A", "db.node.consul"},
		{"192.0.2.1", "ptr", "1.2.0.192.in-addr.arpa."},
		{"::1", "PTR", "1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.ip6.arpa."},
		{"192.0.2.1", "A", "192.0.2.1"},
	} {
		if got := ExpandName(test.typed, test.qtype, "consul."); got != test.want {
			t.Errorf("%s %s becomes %s, want %s", test.typed, test.qtype, got, test.want)
		}
	}
}
