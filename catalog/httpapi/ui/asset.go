package ui

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strings"
	"time"

	"muster/catalog/httpapi/ui/internal/headers"
)

// asset is a built-in file, ready to send. Browsers revalidate it every time (no-cache), so files from two versions of
// muster never mix.
type asset struct {
	mediaType string // media type
	tag       string // ETag, without its quotes
	plain     []byte
	zipped    []byte // nil if compression does not make it smaller
}

// loadAssets reads and compresses all files.
func loadAssets(files fs.FS) (map[string]asset, error) {
	assets := map[string]asset{}
	err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		sum := sha256.Sum256(text)
		a := asset{mediaType: headers.MediaType(name), tag: hex.EncodeToString(sum[:12]), plain: text}
		if a.mediaType == "" {
			a.mediaType = mime.TypeByExtension(path.Ext(name))
		}
		if z, err := zip(text); err != nil {
			return err
		} else if len(z) < len(text) {
			a.zipped = z
		}
		assets[name] = a
		return nil
	})
	return assets, err
}

func zip(text []byte) ([]byte, error) {
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := z.Write(text); err != nil {
		return nil, err
	}
	err = z.Close()
	return b.Bytes(), err
}

// serve sends the asset, compressed if the browser accepts that, or 304 if the browser has it.
func (a asset) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", a.mediaType)
	h.Set("Vary", "Accept-Encoding")
	body, tag := a.plain, a.tag
	if a.zipped != nil && acceptsGzip(r) {
		h.Set("Content-Encoding", "gzip")
		body, tag = a.zipped, a.tag+"-gzip"
	}
	h.Set("ETag", `"`+tag+`"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

// acceptsGzip reports whether a browser accepts gzip. All do. A client that weights its codings with "q" gets the plain
// file.
func acceptsGzip(r *http.Request) bool {
	for item := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(item) == "gzip" {
			return true
		}
	}
	return false
}
