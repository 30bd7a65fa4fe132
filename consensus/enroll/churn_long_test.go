//go:build long

package enroll

import "testing"

func TestLongNamesThatNeverRepeat(t *testing.T) { churn(t, 100_000) }
