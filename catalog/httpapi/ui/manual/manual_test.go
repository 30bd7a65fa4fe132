package manual

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// sample returns a small manual. In its pages, ' stands for a backtick.
func sample() fstest.MapFS {
	files := fstest.MapFS{}
	for name, text := range map[string]string{
		"index.md": "# Index\n## Use\n- [Hosts](use/hosts.md): revoke them\n## Reference\n- [Keys](reference/keys.md)",
		"use/hosts.md": `# Hosts & 'more'?
![a diagram](../diagrams/a.svg) ![a screenshot](../ui/a.png)

<script>alert(1)</script>

## Add a host
1. Run:

   <!-- replay: dev -->
   '''console
   $ enroll <invitation>
   '''
## Revoke a host
Its address is free
again. There is no limit.
## Notes
You can replace the CA.
## Notes
You can revoke it.`,
		"reference/keys.md": "# Keys\n## DNS\n| key | meaning |\n|---|---|\n| 'ttl' | cached |\n| 'address_limit' | records |",
		"diagrams/a.svg":    "<svg/>",
		"notes.txt":         "a draft",
	} {
		files[name] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(text, "'", "`"))}
	}
	return files
}

func get(h http.Handler, name string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", Root+name, nil))
	return w
}

var resultLink = regexp.MustCompile(`<article>\s*<a href="` + Root + `([^"]*)"`)

// find returns the links that a search shows.
func find(h http.Handler, query string) []string {
	page := get(h, "search?q="+url.QueryEscape(query)).Body.String()

	var links []string
	for _, m := range resultLink.FindAllStringSubmatch(page, -1) {
		links = append(links, m[1])
	}
	return links
}

func TestResponses(t *testing.T) {
	h := Handler(sample(), false)
	for _, c := range []struct {
		rule, path string
		status     int
		has, lacks string
	}{
		{"the title is text", "use/hosts.md", 200, "<title>Hosts &amp; more? · muster</title>", ""},
		{"anchors are those of code hosts", "use/hosts.md", 200, `<h1 id="hosts--more">`, ""},
		{"a repeated heading gets a number", "use/hosts.md", 200, `<h2 id="notes-1">`, ""},
		{"an example stays in its step", "use/hosts.md", 200, "&gt;\n</span></code></pre></div>\n</li>", "replay"},
		{"raw HTML is dropped", "use/hosts.md", 200, "", "alert(1)"},
		{"only embedded images are shown", "use/hosts.md", 200, `<img src="../diagrams/a.svg"`, "a.png"},
		{"the sidebar marks the page", "use/hosts.md", 200, `aria-current="page">Hosts<`, `aria-current="page">Keys<`},
		{"a long page has contents", "use/hosts.md", 200, `<a href="#add-a-host">Add a host</a>`, ""},
		{"a short page has none", "reference/keys.md", 200, "<td>records</td>", "On this page"},

		{"the manual starts at its index", "", 307, "/ui/docs/index.md", ""},
		{"a wrong path offers the search", "nothing.md", 404, `role="search"`, ""},
		{"other files are not served", "notes.txt", 404, "", "a draft"},
		{"a missing image is no page", "diagrams/b.svg", 404, "", ""},

		{"a result shows its table row", "search?q=address_limit", 200, "<mark>address_limit</mark> · records", "cached"},
		{"a query stays text", "search?q=%22%3E%3Cb%3E", 200, "&#34;&gt;&lt;b&gt;", "<b>"},
		{"an excerpt stays text", "search?q=invitation", 200, "&lt;invitation&gt;", "<invitation>"},
		{"no result is said", "search?q=zebra", 200, "Nothing matches", "<article>"},
		{"a long query is refused", "search?q=" + strings.Repeat("a", 501), 400, "at most 500 bytes", "aaa"},
	} {
		t.Run(c.rule, func(t *testing.T) {
			w := get(h, c.path)
			body := w.Body.String()

			if w.Code != c.status || !strings.Contains(body, c.has) {
				t.Errorf("status %d, want %d with %q:\n%s", w.Code, c.status, c.has, body)
			}
			if c.lacks != "" && strings.Contains(body, c.lacks) {
				t.Errorf("the response has %q:\n%s", c.lacks, body)
			}
			if w.Header().Get("Content-Security-Policy") != policy {
				t.Error("the response lacks the content security policy")
			}
		})
	}
}

func TestPagesLinkToTheUIOnlyIfItIsServed(t *testing.T) {
	for _, hasUI := range []bool{true, false} {
		h := Handler(sample(), hasUI)

		for _, name := range []string{"use/hosts.md", "search?q=revoke", "nothing.md"} {
			links := strings.Contains(get(h, name).Body.String(), `href="/ui/"`)
			if links != hasUI {
				t.Errorf("%s links to the UI: %t, want %t", name, links, hasUI)
			}
		}
	}
}

func TestSearch(t *testing.T) {
	h := Handler(sample(), false)
	for _, c := range []struct {
		rule, query string
		want        []string
	}{
		{"a heading counts most", "revoke", []string{"use/hosts.md#revoke-a-host", "use/hosts.md#notes-1"}},
		{"endings and case do not count", "Replacing", []string{"use/hosts.md#notes"}},
		{"a question may have other words", "How do I quickly enroll?", []string{"use/hosts.md#add-a-host"}},
		{"a key comes before its words", "address_limit", []string{"reference/keys.md#dns", "use/hosts.md#revoke-a-host"}},
		{"a short word is no prefix", "CA", []string{"use/hosts.md#notes"}},
		{"a line break separates words", "again", []string{"use/hosts.md#revoke-a-host"}},
		{"no words find nothing", " ? ", nil},
	} {
		got := find(h, c.query)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q finds %v, want %v", c.rule, c.query, got, c.want)
		}
	}
}
