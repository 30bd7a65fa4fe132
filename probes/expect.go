package probes

import (
	"fmt"
	"io"
	"regexp"

	"muster/catalog"
)

// readUntil reads until the data matches pattern, up to MaxCheckOutput bytes. Without a match, the error gives the
// reason.
func readUntil(r io.Reader, pattern *regexp.Regexp) (got []byte, err error) {
	buf := make([]byte, catalog.MaxCheckOutput)
	for n := 0; ; {
		more, err := r.Read(buf[n:])
		n += more
		switch {
		case pattern.Match(buf[:n]):
			return buf[:n], nil
		case err == io.EOF:
			return buf[:n], fmt.Errorf("closed without an answer that matches %q", pattern)
		case err != nil:
			return buf[:n], err
		case n == len(buf):
			return buf, fmt.Errorf("the first %d bytes do not match %q", n, pattern)
		}
	}
}

// withOutput appends the target's response, if any, to text.
func withOutput(text string, output []byte) string {
	if len(output) == 0 {
		return text
	}
	return text + " Output: " + string(output)
}

// compilePattern compiles a regular expression of a validated definition. It returns nil for an empty one.
func compilePattern(text string) *regexp.Regexp {
	if text == "" {
		return nil
	}
	return regexp.MustCompile(text)
}
