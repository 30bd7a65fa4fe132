package manual

import (
	"regexp"
	"strings"
)

// rootPrompt counts as a prompt only in a transcript that starts with it. Elsewhere, a line that starts with "# " is
// output, such as a comment among metrics.
const rootPrompt = "# "

var (
	userPrompt   = regexp.MustCompile(`^[a-z0-9-]*\$ `)
	hereDocument = regexp.MustCompile(`^<<-? *['"]?(\w+)`)
)

// exchange is one command of a console example, with the output that follows it. The three fields, joined together,
// are the example's text.
type exchange struct {
	Prompt  string // such as "$ " or "server1$ "; empty for output that precedes the first command
	Command string // may span several lines, and ends with a newline
	Output  string
}

// splitTranscript separates the commands of a console example from their prompts and their output.
func splitTranscript(text string) []exchange {
	asRoot := strings.HasPrefix(text, rootPrompt)

	var exchanges []exchange
	for text != "" {
		var e exchange

		e.Prompt = promptOf(text, asRoot)
		text = text[len(e.Prompt):]

		if e.Prompt != "" {
			e.Command = firstCommand(text)
			text = text[len(e.Command):]
		}

		for line := range strings.Lines(text) {
			if promptOf(line, asRoot) != "" {
				break
			}
			e.Output += line
		}
		text = text[len(e.Output):]

		exchanges = append(exchanges, e)
	}
	return exchanges
}

// promptOf returns the prompt at the start of a text, or "".
func promptOf(text string, asRoot bool) string {
	if asRoot && strings.HasPrefix(text, rootPrompt) {
		return rootPrompt
	}
	return userPrompt.FindString(text)
}

// firstCommand returns the lines that a shell would read before it runs anything.
func firstCommand(text string) string {
	var shell shellInput
	length := 0

	for line := range strings.Lines(text) {
		length += len(line)
		if !shell.wantsMoreAfter(strings.TrimSuffix(line, "\n")) {
			break
		}
	}
	return text[:length]
}

// shellInput follows just enough of the shell's syntax to tell where a command ends.
type shellInput struct {
	quote     byte   // the quotation mark that is still open, or 0
	delimiter string // the line that will end the open here-document, or ""
}

// wantsMoreAfter reads the next line, and reports whether the command continues after it.
func (s *shellInput) wantsMoreAfter(line string) bool {
	if s.delimiter != "" {
		return strings.TrimLeft(line, "\t") != s.delimiter
	}

	code, escapesNewline := s.scan(line)
	if escapesNewline || s.quote != 0 || s.delimiter != "" {
		return true
	}

	code = strings.TrimSpace(code)
	return strings.HasSuffix(code, "|") || strings.HasSuffix(code, "&&")
}

// scan notes the quotes and the here-document that a line opens. It returns the line without its comment, and whether
// a backslash joins it to the next line.
func (s *shellInput) scan(line string) (code string, escapesNewline bool) {
	for i := 0; i < len(line); i++ {
		c := line[i]

		switch {
		case c == '\\' && s.quote != '\'':
			if i == len(line)-1 {
				return line, true
			}
			i++
		case s.quote != 0:
			if c == s.quote {
				s.quote = 0
			}
		case c == '\'' || c == '"':
			s.quote = c
		case strings.HasPrefix(line[i:], " #"):
			return line[:i], false
		case strings.HasPrefix(line[i:], "<<<"): // a here-string, which ends with its line
			i += 2
		case c == '<':
			if match := hereDocument.FindStringSubmatch(line[i:]); match != nil {
				s.delimiter = match[1]
			}
		}
	}
	return line, false
}
