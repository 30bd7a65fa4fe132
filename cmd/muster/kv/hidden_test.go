package kv

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestHiddenKeysAreReported(t *testing.T) {
	const (
		noKeys = ""
		oneKey = "[" + pairA + "]"
	)

	for _, tt := range []struct {
		name     string
		args     string
		answer   string
		filtered bool
		whole    string // the header for callers without a token
		warns    bool
		code     int
	}{
		{name: "an export that lacks all keys", args: "export -token a", answer: noKeys, filtered: true, warns: true, code: 1},
		{name: "an export that lacks some keys", args: "export -token a", answer: oneKey, filtered: true, warns: true, code: 1},
		{name: "an export without a token, which may read some keys", args: "export", answer: oneKey, whole: "false", warns: true, code: 1},
		{name: "an export without a token, which may read all keys", args: "export", answer: oneKey, whole: "true"},
		{name: "an export without a token, and without the header", args: "export", answer: oneKey, warns: true, code: 1},
		{name: "a complete export", args: "export -token a", answer: oneKey},
		{name: "an export of an empty store", args: "export -token a", answer: noKeys},

		{name: "all values are hidden", args: "get -recurse -token a", answer: noKeys, filtered: true, warns: true},
		{name: "all names are hidden", args: "get -keys -token a", answer: noKeys, filtered: true, warns: true},
		{name: "a whole list is hidden", args: "list -token a", answer: noKeys, filtered: true, warns: true},
		{name: "a narrow token gets its values", args: "get -recurse -token a", answer: oneKey, filtered: true},
		{name: "a narrow token gets its names", args: "list -token a", answer: `["web/a"]`, filtered: true},
		{name: "a list of an empty store", args: "list -token a", answer: noKeys},
	} {
		t.Run(tt.name, func(t *testing.T) {
			agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("X-Consul-Default-ACL-Policy", "deny")
				w.Header().Set("X-Consul-Results-Filtered-By-ACLs", fmt.Sprint(tt.filtered))
				w.Header().Set("X-Muster-Whole-Prefix", tt.whole)
				if tt.answer == noKeys {
					w.WriteHeader(http.StatusNotFound)
				}
				fmt.Fprint(w, tt.answer)
			}))
			defer agent.Close()

			env := map[string]string{"MUSTER_HTTP_ADDR": agent.URL}
			stdout, stderr, code := consoletest.Run(t, program, "", env, strings.Fields("kv "+tt.args)...)

			if code != tt.code || strings.Contains(stdout, "ACLs") {
				t.Errorf("got exit code %d and %q, want %d and plain output", code, stdout, tt.code)
			}
			if tt.answer != noKeys && !strings.Contains(stdout, "web/a") {
				t.Errorf("the readable key is missing from %q", stdout)
			}
			if warns := strings.Contains(stderr, "ACLs hide the keys"); warns != tt.warns {
				t.Errorf("warning: got %t, want %t; standard error is %q", warns, tt.warns, stderr)
			}
		})
	}
}
