//go:build long

package leader

import "testing"

func TestLongNamesThatNeverRepeat(t *testing.T) { churn(t, 100_000) }
