package dns_test

import (
	"flag"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	// Property tests are repeatable by default. The command line is parsed later, so -rapid.seed overrides this, and
	// -rapid.seed=0 picks a random seed.
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}
