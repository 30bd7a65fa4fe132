package state

import (
	"flag"
	"os"

	"muster/contrib/testkit/testrace"
)

// The race detector makes this package's property tests take minutes, so they try fewer cases under it. The flag
// -rapid.checks or RAPID_CHECKS sets another number.
func init() {
	if _, set := os.LookupEnv("RAPID_CHECKS"); set || !testrace.Enabled() {
		return
	}
	if err := flag.Set("rapid.checks", "20"); err != nil {
		panic(err)
	}
}
