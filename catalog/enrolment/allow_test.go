package enrolment

import (
	"fmt"
	"strings"
	"testing"
)

func TestAllowServices(t *testing.T) {
	const (
		web = `service "web" { policy = "write" }` + "\n"
		db  = `service "db" { policy = "write" }` + "\n"
		all = `service_prefix "" { policy = "write" }`
	)
	var full strings.Builder
	for n := range MaxServices {
		fmt.Fprintf(&full, "service \"s%d\" { policy = \"write\" }\n", n)
	}

	for _, tt := range []struct{ name, rules, services, want, mistake string }{
		{name: "a new service", rules: web, services: "db", want: web + db},
		{name: "each service gets one rule", rules: web, services: "db web db", want: web + db},
		{name: "a host without a limit needs none", rules: all, services: "db", want: all},
		{name: "a comment in the last line", rules: web + "# mine", services: "db", want: web + "# mine\n" + db},
		{name: "a service that it may only read", rules: `service "db" { policy = "read" }`, services: "db",
			want: `service "db" { policy = "read" }` + "\n" + db},

		{name: "a denial would win", rules: `service "db" { policy = "deny" }`, services: "db", mistake: `denies the service "db"`},
		{name: "rules in JSON", rules: `{"service": {"web": {"policy": "write"}}}`, services: "db", mistake: "the rules are JSON"},
		{name: "more than an invitation can inherit", rules: full.String(), services: "db", mistake: "more than 256 services"},
	} {
		got, err := AllowServices(tt.rules, strings.Fields(tt.services))

		if tt.mistake == "" && (err != nil || got != tt.want) {
			t.Errorf("%s: got %q and the error %v, want %q", tt.name, got, err, tt.want)
		}
		if tt.mistake != "" && (err == nil || !strings.Contains(err.Error(), tt.mistake)) {
			t.Errorf("%s: got the error %v, want %q", tt.name, err, tt.mistake)
		}
	}
}
