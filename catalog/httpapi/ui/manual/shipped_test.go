package manual

import (
	"io/fs"
	"net/http"
	"os"
	"strings"
	"testing"

	"muster/contrib/docs"
)

// The file lists the pages and headings that programs, alerts, the schema and examples name, in any release. They stay in
// use after an upgrade.
func TestReleasedLinksKeepWorking(t *testing.T) {
	links, err := os.ReadFile("testdata/released-links.txt")
	if err != nil {
		t.Fatal(err)
	}
	h := Handler(docs.Files)

	for target := range strings.FieldsSeq(string(links)) {
		name, anchor, _ := strings.Cut(target, "#")

		w := get(h, name)
		if w.Code == http.StatusTemporaryRedirect {
			location, _, _ := strings.Cut(w.Header().Get("Location"), "#")
			w = get(h, strings.TrimPrefix(location, Root))
		}
		if w.Code != http.StatusOK {
			t.Fatalf("%s: status %d: correct contrib/docs/redirects.txt\n%s", target, w.Code, w.Body)
		}

		places := strings.Count(w.Body.String(), ` id="`+anchor+`"`)
		if anchor != "" && places != 1 {
			t.Errorf("%s leads to %d places: correct contrib/docs/redirects.txt", target, places)
		}
	}
}

func TestDiagramsAreServed(t *testing.T) {
	diagrams, err := fs.Glob(docs.Files, "diagrams/*")
	if err != nil || len(diagrams) == 0 {
		t.Fatalf("there are no diagrams: %v", err)
	}
	h := Handler(docs.Files)

	for _, name := range diagrams {
		w := get(h, name)
		if w.Header().Get("Content-Type") != "image/svg+xml" || !strings.HasPrefix(w.Body.String(), "<svg") {
			t.Errorf("%s: %v\n%s", name, w.Header(), w.Body)
		}
		if strings.Contains(w.Body.String(), "style") {
			t.Errorf("%s has inline styles, which the content security policy blocks", name)
		}
	}
}
