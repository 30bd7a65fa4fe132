// Package testseed makes every run of rapid's property tests try the same cases. A test package imports it for that
// effect. The flag -rapid.seed or RAPID_SEED picks another seed, and 0 a random one.
//
// A test tries 100 cases at the full size, and the first 25 of them by default; see [testsize]. With -short, rapid
// tries a fifth. The flag -rapid.checks or RAPID_CHECKS sets another number.
package testseed

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // defines the flags

	"muster/contrib/testkit/testsize"
)

func init() {
	setDefault("rapid.seed", "RAPID_SEED", "1")

	setDefault("rapid.checks", "RAPID_CHECKS", "25")
	if testsize.Full {
		TryAllCases()
	}
}

// TryAllCases gives a package the cases of the full size by default too. Call it from an init function.
func TryAllCases() { setDefault("rapid.checks", "RAPID_CHECKS", "100") }

// setDefault sets a flag of rapid, unless its environment variable has done so.
func setDefault(name, variable, value string) {
	if _, set := os.LookupEnv(variable); set {
		return
	}
	if err := flag.Set(name, value); err != nil {
		panic(err)
	}
}
