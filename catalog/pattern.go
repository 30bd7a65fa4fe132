package catalog

import (
	"regexp"
	"regexp/syntax"
)

// Limits of regular expressions from clients.
const (
	MaxPatternBytes = 512
	maxPatternSize  = 4096 // instructions, with repetitions expanded
)

// CompilePattern compiles an RE2 pattern from a client. It rejects a pattern that is too long or too costly to compile.
// Its errors are Invalid and start with field.
func CompilePattern(field, text string) (*regexp.Regexp, error) {
	if len(text) > MaxPatternBytes {
		return nil, Errorf(Invalid, "%s: the regular expression has %d bytes, the limit is %d", field, len(text), MaxPatternBytes)
	}
	size, err := PatternSize(text)
	if err != nil {
		return nil, Errorf(Invalid, "%s: %w", field, err)
	}
	if size > maxPatternSize {
		return nil, Errorf(Invalid, "%s: the regular expression repeats too much", field)
	}
	re, err := regexp.Compile(text)
	if err != nil {
		return nil, Errorf(Invalid, "%s: %w", field, err)
	}
	return re, nil
}

// PatternSize estimates the number of instructions of a regular expression without compiling it.
func PatternSize(text string) (int, error) {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return 0, err
	}
	return sizeOfPattern(tree), nil
}

func sizeOfPattern(re *syntax.Regexp) int {
	const huge = 1 << 20 // above every limit, and 1000 times it still fits 32 bits
	size := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		size = min(size+sizeOfPattern(sub), huge)
	}
	if re.Op == syntax.OpRepeat {
		size = min(size, huge) * max(re.Min, re.Max, 1)
	}
	return min(size, huge)
}
