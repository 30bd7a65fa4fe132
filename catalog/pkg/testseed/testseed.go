// Package testseed fixes the seed of rapid's property tests, so that every run tries the same cases. A test package
// imports it for that effect. The flag -rapid.seed or RAPID_SEED picks another seed, and 0 a random one.
package testseed

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // defines the flag
)

func init() {
	if _, set := os.LookupEnv("RAPID_SEED"); set {
		return
	}
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err)
	}
}
