package manual

import (
	"io/fs"
	"testing"
	"testing/fstest"

	"muster/contrib/docs"
)

// checkFirstResults takes the section that each query must find first, by query.
func checkFirstResults(t *testing.T, files fs.FS, wanted map[string]string) {
	t.Helper()

	b, err := readBook(files)
	if err != nil {
		t.Fatal(err)
	}

	for text, want := range wanted {
		results, err := search(b.sections, text)
		if err != nil || len(results) == 0 {
			t.Errorf("%q finds nothing, want %s: %v", text, want, err)
			continue
		}

		first := results[0].Section
		got := first.Page.Path + "#" + first.ID
		if got != want {
			t.Errorf("%q finds %s first, want %s", text, got, want)
		}
	}
}

// If a query fails here, check the second column and the first link of its row in the glossary.
func TestWordsOfOtherSystemsFindTheirPageFirst(t *testing.T) {
	checkFirstResults(t, docs.Files, map[string]string{
		"health check": "use/services.md#choose-a-check",
		"fail open":    "reference/health.md#guards",
		"firewall":     "reference/cluster.md#ports",
		"slow start":   "reference/health.md#slow-start",
	})
}

func TestGlossaryOutranksAPageThatRepeatsItsWords(t *testing.T) {
	files := sample()
	files["use/rival.md"] = &fstest.MapFile{Data: []byte("# Ban list\nA ban list is a ban list.")}
	files[glossaryPage] = &fstest.MapFile{Data: []byte(`# Glossary
| word | elsewhere | meaning |
|---|---|---|
| revocation | ban list, eviction | how you [remove](../use/hosts.md#revoke-a-host) a [host](../use/hosts.md) |
| key | option | a [setting](keys.md) |
| node | member | a row without a link |
| zone | realm | a row with a [broken link](gone.md) |
`)}

	checkFirstResults(t, files, map[string]string{
		"ban list":            "use/hosts.md#revoke-a-host",
		"What are Ban-Lists?": "use/hosts.md#revoke-a-host",
		"eviction":            "use/hosts.md#revoke-a-host",
		"option":              "reference/keys.md#keys",
		"ban":                 "use/rival.md#ban-list",
		"member":              "reference/glossary.md#glossary",
		"realm":               "reference/glossary.md#glossary",
	})
}
