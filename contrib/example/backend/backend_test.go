package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

func request(t *testing.T, b *backend, path, body string) (status int) {
	w := httptest.NewRecorder()
	b.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, strings.NewReader(body)))
	return w.Code
}

func TestModes(t *testing.T) {
	const hangs = 0

	for _, c := range []struct {
		name           string
		before, during string // the modes that are set before the request, and after it has begun
		want           int
	}{
		{"a new backend", "", "", 200},
		{"errors", "fail", "", 503},
		{"a recovery", "fail ok", "", 200},
		{"a hang", "hang", "", hangs},
		{"a hang that is set twice", "hang", "hang", hangs},
		{"a hang that ends", "hang", "ok", 200},
		{"a hang that ends in errors", "hang", "fail", 503},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBackend("127.0.0.1:9001")
			setModes := func(modes string) {
				for m := range strings.FieldsSeq(modes) {
					request(t, b, "/mode", m)
				}
				synctest.Wait()
			}

			setModes(c.before)
			status := make(chan int, 1)
			go func() { status <- request(t, b, "/health", "") }()
			synctest.Wait()
			setModes(c.during)

			got := hangs
			if len(status) > 0 {
				got = <-status
			}
			if got != c.want {
				t.Errorf("%s: the status is %d, want %d", c.name, got, c.want)
			}
		})
	}
}

func TestUnknownModeChangesNothing(t *testing.T) {
	b := newBackend("127.0.0.1:9001")
	request(t, b, "/mode", "fail")

	for _, body := range []string{"", "okay", "ok" + strings.Repeat(" ", 100)} {
		if got := request(t, b, "/mode", body); got != http.StatusBadRequest {
			t.Errorf("the mode %q gets %d, want 400", body, got)
		}
		if got := request(t, b, "/health", ""); got != http.StatusServiceUnavailable {
			t.Errorf("after the mode %q, requests get %d, want 503", body, got)
		}
	}
}
