package manual

import (
	"slices"
	"strings"
	"testing"
)

func TestSplitTranscript(t *testing.T) {
	tests := []struct {
		rule string
		want []exchange
	}{
		{"an empty example has no commands", nil},
		{"output belongs to the command before it", []exchange{
			{"$ ", "muster reload\n", "Reloaded\n\nDone\n"},
			{"$ ", "true\n", ""},
			{"$ ", "date\n", "Monday\n"},
		}},
		{"a prompt may name a host", []exchange{{"server1$ ", "a\n", "b\n"}, {"web-1$ ", "c\n", ""}}},
		{"output may precede the first command", []exchange{{"", "", "started\n"}, {"$ ", "a\n", ""}}},
		{"the last line needs no newline", []exchange{{"$ ", "a", ""}}},
		{"a dollar sign in the output is no prompt", []exchange{{"$ ", "a\n", "costs 5$ a day\n$HOME\n"}}},
		{"a marked row in the output is no continuation", []exchange{{"$ ", "muster top\n", "> api\n"}}},

		{"an example may run as root", []exchange{{"# ", "a\n", "b\n"}, {"# ", "c\n", ""}}},
		{"a comment in the output is no prompt", []exchange{{"$ ", "curl metrics\n", "# HELP up\n"}}},

		{"a backslash continues a command", []exchange{{"$ ", "a \\\n  -b\n", "c\n"}}},
		{"an escaped backslash does not", []exchange{{"$ ", "echo \\\\\n", "\\\n"}}},
		{"a pipe or && continues a command", []exchange{{"$ ", "a |\n  b &&\n  c\n", "d\n"}}},
		{"a background command ends with its line", []exchange{{"$ ", "a &\n", "b\n"}}},

		{"single quotes span lines", []exchange{{"$ ", "curl -d '{\n  \"a\": 1\n}'\n", "true\n"}}},
		{"double quotes span lines", []exchange{{"$ ", "echo \"a\n$ b\"\n", "a\n"}}},
		{"an apostrophe in double quotes opens nothing", []exchange{{"$ ", "echo \"it's\"\n", "it's\n"}}},
		{"an escaped quote opens nothing", []exchange{{"$ ", "echo \\\"\n", "\"\n"}}},
		{"a backslash in single quotes escapes nothing", []exchange{{"$ ", "echo '\\'\n", "\\\n"}}},
		{"an apostrophe in a comment opens nothing", []exchange{{"$ ", "a # the host's name\n", "b\n"}}},

		{"a here-document ends at its delimiter", []exchange{{"$ ", "tee f <<'EOF' >g\nit's\n$ a\nEOF\n", "b\n"}}},
		{"a here-document may be indented", []exchange{{"$ ", "cat <<-END\n\ta\n\tEND\n", "a\n"}}},
		{"a here-string is no here-document", []exchange{{"$ ", "cat <<<word\n", "word\n"}}},
		{"a quoted << is no here-document", []exchange{{"$ ", "grep '<<HEADER'\n", "a\n"}}},
		{"<< in the output is no here-document", []exchange{{"$ ", "dig\n", "->>HEADER<<- opcode\n"}, {"$ ", "a\n", ""}}},
	}

	for _, test := range tests {
		t.Run(test.rule, func(t *testing.T) {
			var text strings.Builder
			for _, e := range test.want {
				text.WriteString(e.Prompt + e.Command + e.Output)
			}

			got := splitTranscript(text.String())
			if !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
