package main

import (
	_ "embed"
	"regexp"
	"runtime/debug"
	"strings"
	"time"
)

// nextRelease is the version that this tree will be released as. Raise it after each release.
const nextRelease = "0.2.0"

// Builds from a git checkout take their version from what Go records. Other builds can set these two by
// -ldflags "-X main.release=0.2.0 -X 'main.source=$(git log -1 --format='%H %cI %D')'".
var (
	release string // the version
	source  string // the commit's hash, time and ref names
)

// archiveSource has the format of source. "git archive" fills in the file; in a checkout it holds a placeholder.
//
//go:embed source.txt
var archiveSource string

var (
	sourceText = regexp.MustCompile(`^([0-9a-f]{40,}) (\S+) ?(.*)`)
	releaseTag = regexp.MustCompile(`(?:^|, )tag: v(\d+\.\d+\.\d+[-.0-9a-z]*)`)
	untagged   = regexp.MustCompile(`^v0\.0\.0-\d{14}-`) // Go's pseudo-version for a commit with no tag before it
)

// describeBuild derives the version and the revision. A release has the version of its tag. Any other commit gets
// nextRelease plus the commit's time and hash, so that later builds compare as newer.
func describeBuild(release, source string, info *debug.BuildInfo) buildInfo {
	b, changed := buildInfo{Version: strings.TrimPrefix(release, "v")}, false
	if found := sourceText.FindStringSubmatch(source); found != nil {
		b.Revision, b.BuildDate = found[1], found[2]
		if tag := releaseTag.FindStringSubmatch(found[3]); tag != nil && b.Version == "" {
			b.Version = tag[1]
		}
	} else if info != nil {
		for _, s := range info.Settings {
			switch s.Key {
			case "vcs.revision":
				b.Revision = s.Value
			case "vcs.time":
				b.BuildDate = s.Value
			case "vcs.modified":
				changed = s.Value == "true"
			}
		}
		if tag := info.Main.Version; b.Version == "" && strings.HasPrefix(tag, "v") && !untagged.MatchString(tag) {
			b.Version = strings.TrimPrefix(tag, "v")
		}
	}
	b.Revision = b.Revision[:min(len(b.Revision), 12)]
	if b.Version == "" {
		b.Version = nextRelease + "-dev"
		if at, err := time.Parse(time.RFC3339, b.BuildDate); err == nil && b.Revision != "" {
			b.Version += at.UTC().Format(".200601021504") + "+" + b.Revision[:min(len(b.Revision), 7)]
			if changed {
				b.Version += ".dirty"
			}
		}
	}
	if changed && b.Revision != "" {
		b.Revision += "+changes"
	}
	return b
}
