package ui

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"io/fs"
	"net/http"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"

	"muster/contrib/docs"
)

// diagrams is the directory of the embedded images. Screenshots are too large to embed.
const diagrams = "diagrams/"

// Manual returns a handler for a file below /ui/ if it is a page of the manual. Pages are served as docs/NAME.md, so
// that the links between them work. Agents serve them even if the UI is disabled, because alerts link to the runbook.
func Manual(file string) (http.Handler, bool) {
	if file == "docs" || file == "docs/" {
		return http.RedirectHandler("/ui/docs/index.md", http.StatusTemporaryRedirect), true
	}
	name, below := strings.CutPrefix(file, "docs/")
	if !below {
		return nil, false
	}
	if name == "manual.css" {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			setSecurityHeaders(w.Header())
			http.ServeFileFS(w, r, static, "static/manual.css")
		}), true
	}
	content, err := fs.ReadFile(docs.Pages, name)
	if err != nil {
		return nil, false // embedded files fail only if they do not exist
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		setSecurityHeaders(w.Header())
		if strings.HasPrefix(name, diagrams) {
			w.Header().Set("Content-Type", mediaTypes[".svg"])
			http.ServeFileFS(w, r, docs.Pages, name)
			return
		}
		page, err := render(content)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", mediaTypes[".html"])
		_, _ = w.Write(page) // fails only if the browser is gone
	}), true
}

const frame = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>%s</title>
<link rel="stylesheet" href="manual.css">
</head>
<body>
<p><a href="index.md">Manual</a> · <a href="runbook.md">Runbook</a></p>
%s</body>
</html>
`

var (
	comment = regexp.MustCompile(`(?ms)^[ \t]*<!--.*?-->\n?`)
	notInID = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// renderer parses Markdown as code hosts do, so that transcripts stay inside their list items.
var renderer = goldmark.New(goldmark.WithExtensions(extension.Table))

// render converts a page to HTML. It drops what is not embedded: raw HTML, screenshots, and links to repository files,
// whose text it keeps.
func render(markdown []byte) ([]byte, error) {
	source := comment.ReplaceAll(markdown, nil)
	tree := renderer.Parser().Parse(text.NewReader(source))
	var title string
	var missing []ast.Node
	err := ast.Walk(tree, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Image:
			if !bytes.HasPrefix(n.Destination, []byte(diagrams)) {
				missing = append(missing, n)
			}
		case *ast.Link:
			if bytes.HasPrefix(n.Destination, []byte("../")) {
				missing = append(missing, n)
			}
		case *ast.Heading:
			words := plainText(n, source)
			title = cmp.Or(title, words)
			n.SetAttributeString("id", strings.ReplaceAll(notInID.ReplaceAllString(strings.ToLower(words), ""), " ", "-")) // the same anchors as on code hosts
		}
		return ast.WalkContinue, nil
	})
	if err != nil {
		return nil, err
	}
	for _, n := range missing {
		for n.Kind() == ast.KindLink && n.HasChildren() {
			n.Parent().InsertBefore(n.Parent(), n, n.FirstChild())
		}
		n.Parent().RemoveChild(n.Parent(), n)
	}
	var body bytes.Buffer
	if err := renderer.Renderer().Render(&body, source, tree); err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, frame, html.EscapeString(title), &body), nil
}

// plainText returns the text of a node without its markup.
func plainText(n ast.Node, source []byte) string {
	var b strings.Builder
	for part := n.FirstChild(); part != nil; part = part.NextSibling() {
		if t, is := part.(*ast.Text); is {
			b.Write(t.Value(source))
		}
		b.WriteString(plainText(part, source))
	}
	return b.String()
}
