// Package testsize lets a test choose how many cases it runs. A run has one of three sizes, and each includes the one
// before it:
//
//	go test -short       short
//	go test              default
//	go test -tags full   full
//
// The gate runs the default size, and the full size of each test that has one; see contrib/test/full.sh.
package testsize

import "testing"

// Pick returns the value for the size of this run. Call it from a test, because it needs the parsed flags.
func Pick[T any](short, byDefault, full T) T {
	switch {
	case testing.Short():
		return short
	case Full:
		return full
	default:
		return byDefault
	}
}

// FullOnly skips the test, unless the run has the full size.
func FullOnly(t testing.TB) {
	t.Helper()
	if !Pick(false, false, true) {
		t.Skip("needs -tags full")
	}
}
