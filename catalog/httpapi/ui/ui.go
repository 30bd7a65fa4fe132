// Package ui is an agent's web UI for services, health, nodes, keys, sessions, DNS and the cluster. The browser reads
// all data from the documented HTTP API.
package ui

import (
	"embed"
	"io/fs"
	"net/http"
	"os"
	"strings"

	"muster/catalog/httpapi/ui/internal/headers"
)

//go:embed static
var static embed.FS

// policy lets a page load only its own files and contact only its own agent. So a registered name or a check's output
// cannot run as a script.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Handler serves the files in dir under /ui/, reading them for each request. If dir is empty, it serves the built-in
// files. A directory is served as its index.html, and never listed.
func Handler(dir string) http.Handler {
	if dir != "" {
		return handler{files: os.DirFS(dir)}
	}
	files, err := fs.Sub(static, "static")
	if err != nil {
		panic("ui: " + err.Error()) // the name is a constant
	}
	assets, err := loadAssets(files)
	if err != nil {
		panic("ui: " + err.Error()) // the files are embedded
	}
	return handler{files, assets}
}

type handler struct {
	files  fs.FS
	assets map[string]asset // the built-in files; nil for a directory on disk
}

// ServeHTTP implements http.Handler.
func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/ui" {
		http.Redirect(w, r, "/ui/", http.StatusTemporaryRedirect)
		return
	}
	headers.Secure(w.Header(), policy)
	name, ok := h.file(strings.TrimPrefix(r.URL.Path, "/ui/"))
	if !ok {
		http.Error(w, "no such page", http.StatusNotFound)
		return
	}
	if a, known := h.assets[name]; known {
		a.serve(w, r)
		return
	}
	http.ServeFileFS(w, r, h.files, name)
}

// file returns the file that a path under /ui/ refers to, and whether it exists.
func (h handler) file(name string) (string, bool) {
	if name == "" || strings.HasSuffix(name, "/") {
		name += "index.html"
	}
	if !fs.ValidPath(name) || hidden(name) {
		return "", false
	}
	info, err := fs.Stat(h.files, name)
	return name, err == nil && info.Mode().IsRegular()
}

// hidden reports whether a path has a part that starts with a dot. Such files are never served.
func hidden(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if strings.HasPrefix(part, ".") {
			return true
		}
	}
	return false
}
