package manual

import (
	"html"
	"io"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/renderer"
)

// A box can take the focus, because the keyboard could not scroll its long lines otherwise. copy.js adds the button.
const (
	boxStart        = `<div class="example"><pre tabindex="0"><code>`
	consoleBoxStart = `<div class="example console"><pre tabindex="0"><code>`
	boxEnd          = "</code></pre></div>\n"
)

// renderExample writes the code blocks of a page in place of goldmark's own renderer.
func renderExample(w io.Writer, source []byte, n ast.Node, entering bool, _ renderer.Context) (ast.WalkStatus, error) {
	if !entering {
		return ast.WalkContinue, nil
	}

	block := n.(*ast.CodeBlock)
	text := block.Value.Str(source)
	language, _ := block.Language(source)

	var err error
	if language == "console" {
		_, err = io.WriteString(w, consoleHTML(splitTranscript(text)))
	} else {
		_, err = io.WriteString(w, boxStart+html.EscapeString(text)+boxEnd)
	}
	return ast.WalkContinue, err
}

// consoleHTML marks the prompts, commands and output of a console example.
//
// It starts a new box whenever the prompt changes. A box is copied as a whole, and the copy has no prompts, so a box
// with commands for two hosts would invite the reader to run all of them on one.
func consoleHTML(exchanges []exchange) string {
	var b strings.Builder
	b.WriteString(consoleBoxStart)

	for i, e := range exchanges {
		if i > 0 && e.Prompt != exchanges[i-1].Prompt {
			b.WriteString(boxEnd + consoleBoxStart)
		}

		writePart(&b, "prompt", e.Prompt)
		writePart(&b, "command", e.Command)
		writePart(&b, "output", e.Output)
	}

	b.WriteString(boxEnd)
	return b.String()
}

func writePart(b *strings.Builder, class, text string) {
	if text != "" {
		b.WriteString(`<span class="` + class + `">` + html.EscapeString(text) + "</span>")
	}
}
