package ui

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// builtIn is shared by the tests, because compressing the files is slow.
var builtIn = sync.OnceValue(func() http.Handler { return Handler("") })

// get sends a request. header holds alternating names and values.
func get(path string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest("GET", path, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	builtIn().ServeHTTP(w, r)
	return w
}

func TestGzipAndETag(t *testing.T) {
	plain, zipped := get("/ui/app.js"), get("/ui/app.js", "Accept-Encoding", "gzip, deflate, br")
	z, err := gzip.NewReader(zipped.Body)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(z)
	if err != nil || string(text) != plain.Body.String() {
		t.Errorf("unpacked: %d bytes, %v; want %d", len(text), err, plain.Body.Len())
	}
	tags := map[string]string{"": plain.Header().Get("ETag"), "gzip": zipped.Header().Get("ETag")}
	if tags[""] == "" || tags["gzip"] == "" || tags[""] == tags["gzip"] {
		t.Errorf("tags %q: two forms need one each", tags)
	}
	for _, tt := range []struct {
		accept, match string
		code          int
	}{
		{"gzip", tags["gzip"], 304},
		{"gzip", tags[""], 200},
		{"", tags[""], 304},
		{"br", tags[""], 304},
		{"gzip;q=0", tags[""], 304},
		{"", `"old"`, 200},
	} {
		w := get("/ui/app.js", "Accept-Encoding", tt.accept, "If-None-Match", tt.match)
		if w.Code != tt.code {
			t.Errorf("Accept-Encoding %q, If-None-Match %s: %d, want %d", tt.accept, tt.match, w.Code, tt.code)
		}
		if w.Header().Get("Vary") != "Accept-Encoding" || w.Header().Get("Cache-Control") != "no-cache" || w.Header().Get("Content-Security-Policy") != policy {
			t.Errorf("headers %v", w.Header())
		}
	}
}

// The compressed UI must stay small.
func TestSize(t *testing.T) {
	const maxSize = 100_000
	sum := 0
	for name, a := range builtIn().(handler).assets {
		if a.mediaType == "" || a.tag == "" {
			t.Errorf("%s: type %q, tag %q", name, a.mediaType, a.tag)
		}
		size := len(a.plain)
		if a.zipped != nil {
			size = len(a.zipped)
		}
		sum += size
	}
	if sum == 0 || sum > maxSize {
		t.Errorf("%d bytes packed, the limit is %d", sum, maxSize)
	}
	t.Logf("%d bytes packed", sum)
}

// Files in a custom directory may change while the agent runs, so they are read for each request.
func TestCustomDirectoryIsNotCached(t *testing.T) {
	dir := t.TempDir()
	h := Handler(dir)
	for _, text := range []string{"one", "another"} {
		if err := os.WriteFile(filepath.Join(dir, "index.html"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if w := request(h, "/ui/"); w.Body.String() != text || w.Header().Get("Content-Security-Policy") != policy {
			t.Errorf("%q %v, want %q", w.Body.String(), w.Header(), text)
		}
	}
}
