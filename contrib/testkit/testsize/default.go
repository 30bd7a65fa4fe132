//go:build !full

package testsize

// Full reports whether the tests were built with -tags full.
const Full = false
