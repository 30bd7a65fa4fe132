package doctor

import (
	"testing"
	"time"

	"muster/catalog/api"
)

func TestInvitationsThatEndSoon(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	day := func(n int) time.Time { return now.AddDate(0, 0, n) }

	for _, row := range []struct {
		name, state      string
		created, expires time.Time
		warnings         int
	}{
		{"the middle of a month", "open", day(-15), day(15), 0},
		{"the last week of a month", "open", day(-23), day(7), 1},
		{"the last two months of a year", "open", day(-305), day(60), 0},
		{"the last month of a year", "open", day(-335), day(30), 1},
		{"a short-lived one", "open", day(-5), day(1), 0},
		{"a revoked one", "revoked", day(-29), day(1), 0},
		{"an older server does not say its age", "open", time.Time{}, day(1), 0},
	} {
		found := evaluateInvitations([]api.Invitation{{State: row.state, Created: row.created, Expires: row.expires}}, now)
		if len(found) != row.warnings {
			t.Errorf("%s: %v, want %d warnings", row.name, found, row.warnings)
		}
	}
}
