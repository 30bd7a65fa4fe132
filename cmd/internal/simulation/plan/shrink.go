package plan

import (
	"slices"
	"time"
)

// Shrink removes steps and features from a plan while it still fails, until the deadline. Goroutines are scheduled
// differently in each run, so it keeps some that are not needed.
func Shrink(p Plan, deadline time.Time, fails func(Plan) bool) Plan {
	try := func(smaller Plan) bool {
		if time.Now().After(deadline) || smaller.String() == p.String() || !fails(smaller) {
			return false
		}
		p = smaller
		return true
	}
	for chunk := max(1, len(p.Steps)/2); time.Now().Before(deadline); chunk = (chunk + 1) / 2 {
		before := len(p.Steps)
		for at := 0; at < len(p.Steps); {
			if !try(Plan{p.Setup, slices.Delete(slices.Clone(p.Steps), at, min(at+chunk, len(p.Steps)))}) {
				at += chunk
			}
		}
		if chunk == 1 && len(p.Steps) == before {
			break
		}
	}
	for _, simplify := range []func(*Setup){
		func(s *Setup) { s.Remote = false }, func(s *Setup) { s.Enrolled = false }, func(s *Setup) { s.Open = false },
		func(s *Setup) { s.ACL, s.Open = s.Enrolled, false }, func(s *Setup) { s.TLS = false }, func(s *Setup) { s.GossipKey = s.Enrolled },
		func(s *Setup) { s.Signing = false }, func(s *Setup) { s.Transfers = false }, func(s *Setup) { s.Recursors = false },
		func(s *Setup) { s.ShortLog = false }, func(s *Setup) { s.Guard = "" }, func(s *Setup) { s.Settings = nil },
		func(s *Setup) { s.Kubernetes = false }, func(s *Setup) { s.Unnumbered = 0 },
	} {
		smaller := p
		simplify(&smaller.Setup)
		try(smaller)
	}
	return p
}
