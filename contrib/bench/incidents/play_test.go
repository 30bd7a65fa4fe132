package incidents

import (
	"testing"
	"testing/synctest"
)

// play runs a policy through an incident, in virtual time.
func play(t *testing.T, in *Incident, policy Policy) (o Outcome) {
	synctest.Test(t, func(*testing.T) { o = policy(in) })
	return o
}

// meanLosses returns the percent of requests that each policy loses, in the mean over some incidents of a family.
func meanLosses(t *testing.T, family Family, load Load, firstSeed, count uint64, policies ...Policy) []float64 {
	means := make([]float64, len(policies))
	for seed := range count {
		in := Generate(family, load, firstSeed+seed)
		for n, policy := range policies {
			means[n] += play(t, in, policy).Percent() / float64(count)
		}
	}
	return means
}

func takesSeconds(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
}
