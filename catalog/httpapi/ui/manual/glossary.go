package manual

import (
	"path"
	"slices"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	extast "github.com/yuin/goldmark/v2/extension/ast"
)

const glossaryPage = "reference/glossary.md"

// glossaryRow says what other systems call a word of ours, and where the manual explains it.
type glossaryRow struct {
	synonyms []string // the second column, such as "fail open" for a guard
	target   string   // the row's first link, such as "reference/health.md#guards"
}

// readGlossary returns the rows that have a link. For the others, the search finds the glossary itself.
func readGlossary(tree ast.Node, source []byte) []glossaryRow {
	var rows []glossaryRow
	for _, n := range descendants(tree) {
		if n.Kind() != extast.KindTableRow || n.ChildCount() < 2 {
			continue
		}

		elsewhere := plainText(n.FirstChild().NextSibling(), source)
		target := firstLink(n, source)
		if elsewhere == "" || target == "" {
			continue
		}

		rows = append(rows, glossaryRow{
			synonyms: strings.Split(elsewhere, ","),
			target:   path.Join(path.Dir(glossaryPage), target),
		})
	}
	return rows
}

func firstLink(row ast.Node, source []byte) string {
	for _, n := range descendants(row) {
		if found, is := n.(*ast.Link); is {
			return found.Destination.Value(source)
		}
	}
	return ""
}

// addSynonyms lets the search find a section by the words of other systems, which its text may lack.
func (b *book) addSynonyms() {
	glossary := b.pages[glossaryPage]
	if glossary == nil {
		return
	}

	for _, row := range glossary.glossary {
		linked := b.section(row.target)
		if linked == nil {
			continue
		}

		for _, synonym := range row.synonyms {
			words := wordsOf(synonym)
			s := closestSection(linked, words)
			s.words.synonyms = append(s.words.synonyms, subjectOf(words))
			s.words.all += words
		}
	}
}

// closestSection prefers a section of the same page whose heading is the synonym. The row "guard" links to "Guards",
// but "slow start" has a section of its own there.
func closestSection(linked *section, synonym wordList) *section {
	for _, s := range linked.Page.sections {
		if s.words.heading == synonym {
			return s
		}
	}
	return linked
}

// subjectOf drops the fillers and endings of a text. So "What are health checks?" has the subject of "health check".
func subjectOf(words wordList) string {
	var stems []string
	for word := range strings.FieldsSeq(string(words)) {
		if !isFiller(word) {
			stems = append(stems, patternOf(word))
		}
	}
	return strings.Join(stems, "")
}

// isSynonymOf reports whether the whole query is what other systems call the subject of the section.
func (q query) isSynonymOf(s *section) bool { return slices.Contains(s.words.synonyms, q.subject) }
