package manual

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	// maxQueryBytes bounds the work of a search, which needs no token. It leaves room for a pasted log line.
	maxQueryBytes = 500
	maxResults    = 20
)

// These say how much a term counts in each place. In the text of a section it counts up to 1.
const (
	headingWeight = 1.0
	titleWeight   = 0.3
	phraseFactor  = 2.0 // the section has the whole query, such as a config key or a message
	guideFactor   = 1.2 // a guide comes before an equal section of the reference

	// synonymFactor is far above what words can add up to. So the glossary decides which section is first.
	synonymFactor = 100.0

	usualSectionBytes = 800
)

// fillers are the words of a question that say nothing about its subject.
const fillers = " a an and are at be can do does for from how i if in is it me my of on or should " +
	"that the to what when where which with "

func isFiller(word string) bool { return strings.Contains(fillers, " "+word+" ") }

// wordList is a text in lower case, with one space around each word and nothing else.
type wordList string

func wordsOf(text string) wordList {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	words := strings.FieldsFunc(strings.ToLower(text), separates)
	return wordList(" " + strings.Join(words, " ") + " ")
}

func (l wordList) has(pattern string) bool { return strings.Contains(string(l), pattern) }

// sectionWords is what the search knows of a section.
type sectionWords struct {
	title, heading, all wordList
	synonyms            []string // from the glossary, each as subjectOf returns it
}

// wordJoint matches where two words meet in a name such as MusterDiskFull.
var wordJoint = regexp.MustCompile(`([a-z])([A-Z])`)

func wordsOfSection(s *section) sectionWords {
	// The runbook's headings are the names of alerts, and "disk full" has to find MusterDiskFull.
	heading := s.Heading
	if wordJoint.MatchString(heading) {
		heading += " " + wordJoint.ReplaceAllString(heading, "$1 $2")
	}

	return sectionWords{
		title:   wordsOf(s.Page.Title),
		heading: wordsOf(heading),
		all:     wordsOf(heading + " " + strings.Join(s.passages, " ")),
	}
}

// term is a word of a query.
type term struct {
	pattern string  // to find in a wordList
	rarity  float64 // high if few sections have it
}

type query struct {
	phrase  string // all words, to find in a wordList
	subject string // to compare with synonyms
	terms   []term
}

type result struct {
	Section *section
	Excerpt []excerptWord

	score float64
}

// search returns the sections that fit the text best. A section need not have every word, so a whole question works.
func search(sections []*section, text string) ([]result, error) {
	if len(text) > maxQueryBytes {
		return nil, fmt.Errorf("a search has at most %d bytes", maxQueryBytes)
	}

	q := parseQuery(sections, text)
	if len(q.terms) == 0 {
		// The manual lists the API's field EnableTagOverride as the key enable_tag_override.
		q = parseQuery(sections, wordJoint.ReplaceAllString(text, "$1 $2"))
	}

	var results []result
	for _, s := range sections {
		score := q.score(s)
		if score > 0 {
			results = append(results, result{Section: s, score: score})
		}
	}

	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(b.score, a.score) })
	results = results[:min(len(results), maxResults)]

	for i, r := range results {
		results[i].Excerpt = q.excerpt(r.Section)
	}
	return results, nil
}

func parseQuery(sections []*section, text string) query {
	words := wordsOf(text)
	q := query{phrase: string(words), subject: subjectOf(words)}

	for word := range strings.FieldsSeq(q.phrase) {
		pattern := patternOf(word)
		repeated := slices.ContainsFunc(q.terms, func(t term) bool { return t.pattern == pattern })
		if repeated || isFiller(word) {
			continue
		}

		found := 0
		for _, s := range sections {
			if s.words.all.has(pattern) {
				found++
			}
		}
		if found > 0 {
			q.terms = append(q.terms, term{pattern, math.Log(1 + float64(len(sections))/float64(found))})
		}
	}
	return q
}

// patternOf matches the words that start with a word's stem, so "revoking" finds "revoked".
// A short word, such as "CA", matches only itself.
func patternOf(word string) string {
	const minStem = 3
	if len(word) < minStem {
		return " " + word + " "
	}

	for _, ending := range []string{"ies", "ing", "ed", "es", "e", "y"} {
		stem, cut := strings.CutSuffix(word, ending)
		if cut && len(stem) > minStem {
			return " " + stem
		}
	}

	if len(word) > minStem {
		return " " + strings.TrimSuffix(word, "s")
	}
	return " " + word
}

func (q query) score(s *section) float64 {
	// A long table of the reference has nearly every word once, so a long section needs more matches.
	needed := 0.5 + float64(len(s.words.all))/usualSectionBytes

	var score, termsFound float64
	for _, t := range q.terms {
		matches := float64(strings.Count(string(s.words.all), t.pattern))
		weight := matches / (matches + needed)
		if s.words.heading.has(t.pattern) {
			weight += headingWeight
		}
		if s.words.title.has(t.pattern) {
			weight += titleWeight
		}

		if weight > 0 {
			score += weight * t.rarity
			termsFound++
		}
	}

	if len(q.terms) > 1 && s.words.all.has(q.phrase) {
		score *= phraseFactor
	}
	if q.isSynonymOf(s) {
		score *= synonymFactor
	}
	if !strings.HasPrefix(s.Page.Path, "reference/") {
		score *= guideFactor
	}
	return score * termsFound
}
