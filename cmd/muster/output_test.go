package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

// runWithResponse runs a command against an agent that gives every request the same response. It returns all output.
func runWithResponse(t *testing.T, args, body string, header map[string]string) string {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for name, value := range header {
			w.Header().Set(name, value)
		}
		fmt.Fprint(w, body)
	}))
	defer agent.Close()
	stdout, stderr, _ := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.URL}, strings.Fields(args)...)
	return stdout + stderr
}

func TestOutputHasNoEscapeSequences(t *testing.T) {
	for args, body := range map[string]string{
		"why web":                   `{"Answer": [TEXT], "Names": [{"Considered": [{"ID": TEXT, "Status": "critical", "Verdict": "critical", "Checks": [{"Against": true}]}]}]}`,
		"maint":                     `{"_node_maintenance": {"CheckID": "_node_maintenance", "Notes": TEXT}}`,
		"catalog services -tags":    `{"web": [TEXT]}`,
		"catalog nodes -detailed":   `[{"Node": "n1", "Meta": {"a": TEXT}}]`,
		"kv get -keys":              `[TEXT]`,
		"kv get -keys -format json": `[TEXT]`,
		"kv get -recurse":           `[{"Key": TEXT}]`,
		"dns records list":          `[{"Data": TEXT}]`,
		"members":                   `[{"Name": TEXT}]`,
	} {
		got := runWithResponse(t, args, strings.ReplaceAll(body, "TEXT", `"\u001b[2J\u009b\r\u0007mark"`), nil)
		if strings.ContainsAny(got, "\x1b\u009b\r\a") || !strings.Contains(got, "mark") {
			t.Errorf("%s: %q", args, got)
		}
	}
}

func TestOutputKeepsData(t *testing.T) {
	for _, tt := range []struct{ args, body, want string }{
		{"kv get a", `[{"Key": "a", "Value": "G/8N"}]`, "\x1b\xff\r\n"},
		{"kv get -keys", `["a\u00a0b\u200dc", "two\nlines"]`, "a\u00a0b\u200dc\ntwo lines\n"},
		{"catalog services -tags", `{"web": ["a\tb\nc"]}`, "web  a b c\n"},
	} {
		if got := runWithResponse(t, tt.args, tt.body, nil); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.args, got, tt.want)
		}
	}
}

func TestEmptyListsNameACLs(t *testing.T) {
	const policy, filtered = "X-Consul-Default-ACL-Policy", "X-Consul-Results-Filtered-By-ACLs"
	for command, empty := range map[string]string{"members": "[]", "checks": "[]", "maint": "{}", "catalog nodes": "[]", "catalog services": "{}"} {
		for _, tt := range []struct {
			flags  string
			header map[string]string
			hidden bool
		}{
			{"", map[string]string{policy: "deny"}, true},
			{"", map[string]string{policy: "allow"}, false},
			{" -token a", map[string]string{policy: "deny"}, false},
			{" -token a", map[string]string{policy: "deny", filtered: "true"}, true},
		} {
			if got := runWithResponse(t, command+tt.flags, empty, tt.header); got == "" || strings.Contains(got, "ACLs hide results") != tt.hidden {
				t.Errorf("%s%s with %v: %q", command, tt.flags, tt.header, got)
			}
		}
	}
}
