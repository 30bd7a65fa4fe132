package resolve

import "testing"

func TestDoubledDomains(t *testing.T) {
	for _, tt := range []struct{ record, want string }{
		{"pg CNAME db.service.consul", `"db.service.consul" has no final dot, so it means "db.service.consul.consul."; write "db.service.consul."`},
		{"www.CONSUL 300 A 192.0.2.1", `"www.CONSUL" has no final dot, so it means "www.CONSUL.consul."; write "www.CONSUL."`},
		{"@ MX 10 mail.consul", `"mail.consul" has no final dot, so it means "mail.consul.consul."; write "mail.consul."`},
		{"_a._tcp SRV 0 5 80 a.sd.example", `"a.sd.example" has no final dot, so it means "a.sd.example.consul."; write "a.sd.example."`},

		{"pg CNAME db.service", ""},
		{"pg.consul. CNAME db.service.consul.", ""},
		{"twice.consul.consul. A 192.0.2.1", ""},
		{"ui CNAME consul.service", ""},
		{"myconsul A 192.0.2.1", ""},
		{"note TXT db.service.consul", ""},
		{"broken.consul A", ""},
	} {
		c := Config{Domain: "consul", AltDomain: "sd.example", Records: []string{tt.record}}

		got := ""
		for _, p := range c.DoubledDomains() {
			got += p.Message
		}
		if got != tt.want {
			t.Errorf("%s: got the warning %q, want %q", tt.record, got, tt.want)
		}
	}
}
