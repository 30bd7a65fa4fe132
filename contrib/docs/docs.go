// Package docs embeds the manual, so that every agent can serve it.
package docs

import "embed"

// Files holds the pages of the manual in Markdown, their diagrams, and the table of redirects.
// The screenshots are too large to embed.
//
//go:embed *.md */*.md diagrams/*.svg redirects.txt
var Files embed.FS
