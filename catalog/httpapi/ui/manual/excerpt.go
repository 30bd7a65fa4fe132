package manual

import (
	"slices"
	"strings"
)

const (
	excerptWords     = 40
	wordsBeforeMatch = 12
)

type excerptWord struct {
	Text    string
	Matches bool
}

// excerpt returns the part of a section that fits the query best.
func (q query) excerpt(s *section) []excerptWord {
	var words []excerptWord
	for word := range strings.FieldsSeq(q.bestPassage(s)) {
		words = append(words, excerptWord{Text: word, Matches: q.fit(word) > 0})
	}

	firstMatch := slices.IndexFunc(words, func(w excerptWord) bool { return w.Matches })
	if len(words) > excerptWords && firstMatch > wordsBeforeMatch {
		words = slices.Replace(words, 0, firstMatch-wordsBeforeMatch, excerptWord{Text: "…"})
	}
	if len(words) > excerptWords {
		words = append(words[:excerptWords], excerptWord{Text: "…"})
	}
	return words
}

// bestPassage returns the passage that fits best. If none fits better than the heading, that is the first.
func (q query) bestPassage(s *section) string {
	if len(s.passages) == 0 {
		return ""
	}

	best := s.passages[0]
	bestFit := q.fit(s.Heading)
	for _, passage := range s.passages {
		fit := q.fit(passage)
		if fit > bestFit {
			best = passage
			bestFit = fit
		}
	}
	return best
}

// fit says how much of the query a text has.
func (q query) fit(text string) float64 {
	words := wordsOf(text)

	sum := 0.0
	for _, t := range q.terms {
		if words.has(t.pattern) {
			sum += t.rarity
		}
	}

	if words.has(q.phrase) {
		return sum * phraseFactor
	}
	return sum
}
