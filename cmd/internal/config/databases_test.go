package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestChecksThatFollowTheirService(t *testing.T) {
	const atOwnName = `"port": 1, "address": "DB.node.consul.", `

	for service, want := range map[string]string{
		`"port": 1, "check": {"redis": {}}`:              "fine",
		`"check": {"tcp": "{self:1}", "interval": "1s"}`: "fine",
		`"check": {"icmp": "{self}", "interval": "1s"}`:  "fine",

		`"check": {"redis": {}}`:                                       `error: which has none; give it one`,
		`"port": 1, "address": "http://db", "check": {"redis": {}}`:    `error: give it an IP address or a host name`,
		`"port": 1, "check": {"postgres": {}}`:                         `error: name the check's account`,
		`"port": 1, "check": {"redis": {"password": "SECRET"}}`:        `error: name that in "password_file"`,
		`"port": 1, "check": {"redis": {"host": "db"}}`:                `error: set "address" and "port" there`,
		`"port": 1, "check": {"redis": {"tls_ca_file": "/ca"}}`:        `error: put it beside "redis"`,
		`"port": 1, "check": {"redis": {"rol": "primary"}}`:            `error: "role"`,
		`"port": 1, "check": {"redis": {"role": "master"}}`:            `error: not one of primary, replica`,
		`"port": 1, "check": {"redis": {}, "tls_ca_file": "/ca"}`:      `error: add "tls": true`,
		`"port": 1, "check": {"redis": {}, "hold": true}`:              `error: an idle connection harms`,
		`"port": 1, "check": {"redis": {}, "http": "/"}`:               `error: only one kind`,
		`"port": 1, "check": {"redis": {}, "observers": 3}`:            `error: other agents cannot probe`,
		`"port": 1, "check": {"grpc": "{self}", "observers": 3}`:       `error: write the address`,
		`"port": 1, "check": {"postgres": "postgres://me:SECRET@db"}`:  `error: service.check.postgres`,
		`"port": 1, "check": {"redis": {"password_file": "/missing"}}`: `warning: the check cannot log in`,

		atOwnName + `"check": {"redis": {}}`:                                         "error: let the check verify TLS",
		atOwnName + `"check": {"redis": {"tls": true}, "tls_skip_verify": true}`:     "error: let the check verify TLS",
		atOwnName + `"check": {"tcp": "{self}", "send": "SECRET", "interval": "1s"}`: "error: let the check verify TLS",
		atOwnName + `"check": {"http": "/", "body": "SECRET"}`:                       "warning: let the check verify TLS",
		atOwnName + `"check": {"redis": {"tls": true}}`:                              "fine",
		atOwnName + `"check": {"http": "https://{self}/", "body": "SECRET"}`:         "fine",
		atOwnName + `"check": {"grpc": "{self}"}`:                                    "fine",
		`"port": 1, "address": "db.node.other", "check": {"redis": {}}`:              "error: let the check verify TLS",
		`"port": 1, "address": "db.proconsul", "check": {"redis": {}}`:               "fine",
	} {
		file := filepath.Join(t.TempDir(), "db.json")
		text := `{"alt_domain": "other", "service": {"name": "db", ` + service + `}}`
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		got := "fine"
		switch warnings, problems := Validate([]string{file}); {
		case len(problems) > 0:
			got = fmt.Sprint("error: ", problems)
		case len(warnings) > 0:
			got = fmt.Sprint("warning: ", warnings)
		}

		level, cure, _ := strings.Cut(want, ": ")
		isPlaced := got == "fine" || strings.Contains(got, "db.json:1:")
		if !strings.HasPrefix(got, level) || !strings.Contains(got, cure) || !isPlaced || strings.Contains(got, "SECRET") {
			t.Errorf("%s\n got %s\nwant %s", service, got, want)
		}
	}
}

func TestWhereReplicatingIsAllowed(t *testing.T) {
	const (
		check   = `"check": {"interval": "1s", "redis": {"role": "replicating"}}`
		readers = `{"tag": "replica", ` + check + `}`
		writers = `{"tag": "primary", "exclusive": true, "lock": "db"}`
		service = `"service": {"name": "db", "port": 1, `
	)

	for name, c := range map[string]struct{ file, want string }{
		"beside a rule for the primary": {service + `"tag_rules": [` + writers + `, ` + readers + `]}`, ""},
		"without such a rule": {
			service + `"tag_rules": [` + readers + `]}`,
			`service.tag_rules[0].check.redis.role: "replicating" needs another rule`,
		},
		"its own rule is the only exclusive one": {
			service + `"tag_rules": [{"tag": "replica", "exclusive": true, ` + check + `}]}`,
			`service.tag_rules[0].check.redis.role: "replicating" needs another rule`,
		},
		"in a rule with single_primary": {
			service + `"tag_rules": [` + writers + `, {"tag": "w", "exclusive": true, "single_primary": true, ` + check + `}]}`,
			`service.tag_rules[1].check.redis.role: "replicating" is for the readers' tag`,
		},
		"in a health check": {
			service + check + `, "tag_rules": [` + writers + `]}`,
			`service.check.redis.role: "replicating" works only in a tag rule`,
		},
		"in a check outside its service": {
			`"check": {"id": "c", "service_id": "db", "redis": {"role": "replicating"}}`,
			`check.redis.role: "replicating" works only in a tag rule`,
		},
	} {
		file := filepath.Join(t.TempDir(), "db.json")
		if err := os.WriteFile(file, []byte("{"+c.file+"}"), 0o600); err != nil {
			t.Fatal(err)
		}

		_, problems := Validate([]string{file})
		if got := fmt.Sprint(problems); (len(problems) == 0) != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %q", name, got, c.want)
		}
	}
}
