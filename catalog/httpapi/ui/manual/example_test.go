package manual

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestExamples(t *testing.T) {
	tests := []struct {
		rule, markdown string
		boxes          int
		has            string
	}{
		{
			"a console example has prompts, commands and output", "```console\n$ a\nb\n```", 1,
			`<span class="prompt">$ </span><span class="command">a` + "\n" + `</span><span class="output">b`,
		},
		{"one host's commands share a box", "```console\nweb1$ a\nweb1$ b\n```", 1, ""},
		{"each change of host starts a box", "```console\nweb1$ a\nweb2$ b\nweb1$ c\n```", 3, ""},
		{"commands stay text", "```console\n$ a <b>\n```", 1, "a &lt;b&gt;"},
		{"output stays text", "```console\n$ a\n<b>\n```", 1, "&lt;b&gt;"},
		{"other languages have no prompts", "```sh\n$ a <b>\n```", 1, "<code>$ a &lt;b&gt;\n</code>"},
		{"a block needs no language", "```\na\n```", 1, "<code>a\n</code>"},
		{"an indented block is an example too", "    a\n", 1, "<code>a\n</code>"},
		{"the keyboard can scroll an example", "```\na\n```", 1, `<pre tabindex="0">`},
		{"the keyboard can scroll a table", "| a |\n|---|\n| b |", 0, `<table tabindex="0">`},
	}

	for _, test := range tests {
		t.Run(test.rule, func(t *testing.T) {
			files := fstest.MapFS{"a.md": {Data: []byte("# Title\n\n" + test.markdown)}}
			p, err := readPage(files, "a.md")
			if err != nil {
				t.Fatal(err)
			}

			body := string(p.Body)
			if strings.Count(body, `<div class="example`) != test.boxes || !strings.Contains(body, test.has) {
				t.Errorf("want %d boxes and %q:\n%s", test.boxes, test.has, body)
			}
		})
	}
}
