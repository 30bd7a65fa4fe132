package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestConfigWatches(t *testing.T) {
	const on = `"enable_local_script_checks": true, `
	for text, want := range map[string]string{
		`{` + on + `"watches": [{"type": "service", "service": "web", "tag": "a", "args": ["x"]}]}`:                               "",
		`{` + on + `"watches": [{"type": "service", "service": "web", "tag": ["a", "b"], "args": ["x"], "token": ""}]}`:           "",
		`{"watches": [{"type": "nodes", "args": ["x"]}]}`:                                                                         `watches[0].args: script handlers are off`,
		`{` + on + `"watches": [{"type": "key", "args": ["x"]}]}`:                                                                 `watches[0].key: is missing`,
		`{` + on + `"watches": [{"type": "nodes"}]}`:                                                                              `watches[0].args: is missing`,
		`{` + on + `"watches": [{"type": "nodes", "args": ["x"], "timeout": "-1s"}]}`:                                             `watches[0].timeout: -1s is negative`,
		`{` + on + `"watches": [{"type": "service", "service": "web", "tag": [7], "args": ["x"]}]}`:                               `watches[0].tag: is neither a tag`,
		`{"watches": [{"type": "nodes", "handler_type": "smtp"}]}`:                                                                `watches[0].handler_type: "smtp" is neither`,
		`{"watches": [{"type": "nodes", "handler_type": "http"}]}`:                                                                `watches[0].http_handler_config.path: "" is not a URL`,
		`{"watches": [{"type": "nodes", "handler_type": "http", "http_handler_config": {"path": "http://h", "method": "a b"}}]}`:  `watches[0].http_handler_config.method: `,
		`{` + on + `"watches": [{"type": "nodes", "args": ["x"]}, {"type": "nodes", "handler_type": "script", "args": ["x"]}]}`:   `watches[1].type: this watch is defined twice`,
		`{"watches": [{"type": "nodes", "handler_type": "http", "http_handler_config": {"path": "h/?key=s3cret"}}]}`:              `"h/?key=<hidden>" is not a URL`,
		`{"watches": [{"type": "nodes", "handler": "echo"}]}`:                                                                     `watches[0].args: script handlers are off`,
		`{"watches": [{"type": "connect_roots", "handler_type": "http", "http_handler_config": {"path": "http://127.0.0.1:1"}}]}`: `watches[0].type: "connect_roots" is not one of`,
	} {
		_, problems := built([]byte(text))
		got := ""
		if len(problems) > 0 {
			got = problems.Join("\n")
		}
		if want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%s\n%s\nwant %s", text, got, want)
		}
	}
}

// A watch keeps its identity when its token changes, and the token is never shown.
func TestConfigWatchToken(t *testing.T) {
	cfg, problems := built([]byte(`{"watches": [{"type": "nodes", "token": "s3cret", "handler_type": "http", "http_handler_config": {"path": "http://127.0.0.1:1"}}]}`))
	if len(problems) > 0 || len(cfg.Watches) != 1 || cfg.Watches[0].Token != "s3cret" {
		t.Fatalf("%+v, problems %v", cfg.Watches, problems)
	}
	with, without := cfg.Watches[0], cfg.Watches[0]
	without.Token = ""
	if with.Name() != without.Name() || strings.Contains(fmt.Sprintf("%+v", with), "s3cret") {
		t.Errorf("%s, without the token %s: %+v", with.Name(), without.Name(), with)
	}
}
