package ui

import (
	"regexp"
	"strings"
	"testing"
)

func TestRender(t *testing.T) {
	html, err := render([]byte("# A `b` & c?\n\n<!-- replay: dev\nx\n-->\n```console\n$ <i>\n```\n\n| a | b |\n|---|---|\n| `x \\| y` | [l](p.md#q) ![i](i.png) [the `f`](../f) |\n\n" +
		"<script>alert(1)</script>\n\n1. a:\n\n   <!-- replay: dev -->\n   ```console\n   $ b\n   ```\n2. c\n"))
	if err != nil {
		t.Fatal(err)
	}
	page := string(html)
	for _, want := range []string{"<title>A b &amp; c?</title>", `<a href="index.md">`, `<a href="runbook.md">`, `<h1 id="a-b--c">`, "$ &lt;i&gt;", "<td><code>x | y</code></td>", `<a href="p.md#q">l</a>  the <code>f</code></td>`,
		"<ol>\n<li>\n<p>a:</p>\n<pre><code class=\"language-console\">$ b\n</code></pre>\n</li>\n<li>\n<p>c</p>\n</li>\n</ol>"} {
		if !strings.Contains(page, want) {
			t.Errorf("%q is missing", want)
		}
	}
	for _, bad := range []string{"<script", "replay", "<img", "<i>"} {
		if strings.Contains(page, bad) {
			t.Errorf("there is %q", bad)
		}
	}
	if t.Failed() {
		t.Log(page)
	}
}

// The runbook links only to pages that agents serve.
func TestRunbookLinks(t *testing.T) {
	page, found := Manual("docs/runbook.md")
	if !found {
		t.Fatal("there is no runbook")
	}
	links := regexp.MustCompile(`href="([^"#]*)(?:#([^"]*))?"`).FindAllStringSubmatch(request(page, "/").Body.String(), -1)
	if len(links) < 10 {
		t.Errorf("%d links", len(links))
	}
	for _, l := range links {
		to, found := Manual("docs/" + l[1])
		if !found {
			t.Errorf("%s: there is no such page", l[1])
		} else if l[2] != "" && !strings.Contains(request(to, "/").Body.String(), `id="`+l[2]+`"`) {
			t.Errorf("%s has no heading %s", l[1], l[2])
		}
	}
	if _, found := Manual("docs/docs.go"); found {
		t.Error("there are other files than pages")
	}
}

func TestDiagramsAreServed(t *testing.T) {
	for _, c := range []struct{ page, diagram string }{
		{"cluster.md", "diagrams/cluster.svg"},
		{"cluster.md", "diagrams/failure.svg"},
		{"resolver.md", "diagrams/lookup.svg"},
		{"migration.md", "diagrams/migration.svg"},
	} {
		page, hasPage := Manual("docs/" + c.page)
		diagram, hasDiagram := Manual("docs/" + c.diagram)
		if !hasPage || !hasDiagram {
			t.Fatalf("%s or %s is not served", c.page, c.diagram)
		}
		if !strings.Contains(request(page, "/").Body.String(), `<img src="`+c.diagram+`"`) {
			t.Errorf("%s does not show %s", c.page, c.diagram)
		}
		w := request(diagram, "/")
		if w.Header().Get("Content-Type") != "image/svg+xml" || !strings.HasPrefix(w.Body.String(), "<svg") {
			t.Errorf("%s: %v\n%s", c.diagram, w.Header(), w.Body)
		}
		if strings.Contains(w.Body.String(), "style") {
			t.Errorf("%s has inline styles, which the content security policy blocks", c.diagram)
		}
	}
}
