// Package docs embeds the manual, so that every agent can serve it.
package docs

import "embed"

// Pages are the files of the manual, in Markdown, and their diagrams.
//
//go:embed *.md */*.md diagrams/*.svg
var Pages embed.FS
