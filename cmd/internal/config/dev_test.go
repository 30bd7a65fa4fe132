package config

import (
	"strings"
	"testing"
)

func TestWhyNotDev(t *testing.T) {
	const withToken = `acl { enabled = true, tokens { master = "root" } }`
	for _, tc := range []struct{ text, want string }{
		{`{"datacenter": "test", "log_json": true, "connect": {"enabled": true}}`, ""},
		{`service { name = "server", meta { encrypt = "yes" } }`, ""},
		{`bind_addr = "10.0.0.1"`, ""},
		{`acl { enabled = true }`, ""},
		{withToken + "\nenable_script_checks = true", ""},

		{`{"server": false}`, "server is set"},
		{`{"RetryJoin": ["servers"]}`, "retry_join is set"},
		{`data_dir = "/data"`, "data_dir is set"},
		{`encrypt = ""`, "encrypt is set"},
		{`tls { defaults { verify_outgoing = true } }`, "tls is set"},
		{`auto_encrypt { tls = true }`, "auto_encrypt is set"},
		{`advertise_addr = "192.0.2.1"`, "advertise_addr is set"},
		{`consul { address = "10.0.0.1:8500" }`, "consul is set"},
		{`retry_jion = ["servers"]`, "a mistake"},
		{`{"server": `, "a mistake"},

		{`disable_remote_exec = false`, "disable_remote_exec"},
		{`{"acl": {"enabled": true}, "enable_script_checks": true}`, "bootstrap the ACLs"},
		{`{"acl": {"enabled": true}, "bind_addr": "10.0.0.1"}`, "server port"},
		{`{"addresses": {"http": "127.0.0.1"}, "bind_addr": "10.0.0.1"}`, "server port"},
	} {
		got := LoadOptions{Texts: []string{tc.text}}.WhyNotDev()
		if !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: the reason is %q, want %q", tc.text, got, tc.want)
		}
	}
}
