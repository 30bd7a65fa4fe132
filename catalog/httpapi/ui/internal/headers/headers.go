// Package headers has the response headers that the web UI and the manual share.
package headers

import (
	"net/http"
	"path"
)

// mediaTypes are fixed for the built-in files, because the host's MIME table may differ.
var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8",
	".css": "text/css; charset=utf-8", ".svg": "image/svg+xml",
}

// MediaType returns the type of a built-in file, or "" if browsers get no such files.
func MediaType(name string) string { return mediaTypes[path.Ext(name)] }

// Secure sets a content security policy, and the other headers that every page and file gets.
func Secure(header http.Header, policy string) {
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cache-Control", "no-cache")
}
