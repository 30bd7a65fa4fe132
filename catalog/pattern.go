package catalog

import (
	"regexp"
	"sync"
	"weak"
)

// Pattern is a stored regular expression. It is safe for concurrent use.
//
// The text of a pattern says little about its memory: 1 kB with counts such as {1000} compiles to 20 MB. The limits on
// stored data count the text, so a Pattern is compiled when it is used, and stays compiled only until the next garbage
// collection.
type Pattern struct {
	text string

	mu       sync.Mutex
	compiled weak.Pointer[regexp.Regexp]
}

// NewPattern returns the pattern of a text that [PatternSize] accepts, or nil for an empty text.
func NewPattern(text string) *Pattern {
	if text == "" {
		return nil
	}
	return &Pattern{text: text}
}

// String returns the pattern's text.
func (p *Pattern) String() string { return p.text }

// Regexp returns the compiled pattern. The caller must not keep it while it waits for anything.
func (p *Pattern) Regexp() *regexp.Regexp {
	p.mu.Lock()
	defer p.mu.Unlock()

	re := p.compiled.Value()
	if re == nil {
		re = regexp.MustCompile(p.text)
		p.compiled = weak.Make(re)
	}
	return re
}
