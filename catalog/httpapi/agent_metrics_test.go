package httpapi

import (
	"net/http"
	"testing"
)

func TestMetricsStreamEndsWithTheServer(t *testing.T) {
	f, _ := newAgentFixture(t)
	req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+f.Addrs()[0].String()+"/v1/agent/metrics/stream", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := f.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if n, err := res.Body.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Errorf("read %d, %v", n, err)
	}
	if r := f.metrics; r == nil || res.StatusCode != 200 || res.Header.Get("Content-Type") != "application/json" {
		t.Errorf("status %d, type %q", res.StatusCode, res.Header.Get("Content-Type"))
	}
}
