package probes

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/catalog"
)

func TestHTTPOutputHidesToken(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("token") != "s3cret" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer target.Close()
	res := probeHTTP(t.Context(), target.Client(), &catalog.CheckDefinition{HTTP: target.URL + "/?token=s3cret"}, httpExpectation{})
	if res.Status != catalog.Passing || !strings.Contains(res.Output, "?token=<hidden>") || strings.Contains(res.Output, "s3cret") {
		t.Errorf("%s: %s", res.Status, res.Output)
	}
}
