package certs

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestExpiryNotices(t *testing.T) {
	var out bytes.Buffer
	var notice expiryNotice
	expiry := time.Date(2030, 1, 1, 0, 0, 30, 0, time.UTC)
	for now := expiry.Add(-40*24*time.Hour + time.Second); now.Before(expiry.Add(3 * time.Hour)); now = now.Add(time.Minute) {
		notice.log(slog.New(slog.NewTextHandler(&out, nil)), "https", time.Time{}, expiry, now)
	}
	if soon, over := strings.Count(out.String(), "expires soon"), strings.Count(out.String(), "has expired"); soon != 30 || over != 3 {
		t.Errorf("%d warnings and %d errors, want one a day and one an hour", soon, over)
	}
}
