package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"io"
	"regexp"
	"runtime/debug"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/config"
	"muster/cmd/muster/console"
)

// protocol is the version of the protocol between agents, as "muster members" shows it.
const protocol = 1

// buildInfo is the output of "version -format json". It has Consul's keys, for tools that run "consul version
// -format=json".
type buildInfo struct {
	Version    string
	Revision   string // commit hash; empty if unknown
	Prerelease string
	BuildDate  string // time of the commit, RFC 3339
	RPC        struct{ Default, Min, Max int }
}

func readBuildInfo() buildInfo {
	info, _ := debug.ReadBuildInfo() // nil if the binary has none
	b := describeBuild(release, cmp.Or(source, archiveSource), info)
	b.RPC.Default, b.RPC.Min, b.RPC.Max = protocol, protocol, protocol
	return b
}

// commitTime returns the time of this program's commit. If the build does not say, it returns a time before all releases.
func commitTime() time.Time {
	at, err := time.Parse(time.RFC3339, readBuildInfo().BuildDate)
	if err != nil {
		return time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	}
	return at
}

func (s *commandSet) versionCommand() *cli.Command {
	return &cli.Command{
		Name:  "version",
		Usage: "print the version",
		Flags: []cli.Flag{console.FormatFlag()},
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 0, 0); err != nil {
				return err
			}
			return printVersion(s.Console, c)
		},
	}
}

func printVersion(s *console.Console, c *cli.Context) error {
	b := readBuildInfo()
	return s.Show(c, b, func(w io.Writer) {
		if s.CalledAsConsul() { // tools that install Consul read the first line, and would replace this program
			fmt.Fprintf(w, "Consul v%s\n", config.ConsulVersion)
		}
		fmt.Fprintf(w, "muster v%s\n", b.Version)
		if b.Revision != "" {
			fmt.Fprintf(w, "Revision %s\nBuild Date %s\n", b.Revision, b.BuildDate)
		}
		fmt.Fprintf(w, "Protocol %d\n", b.RPC.Default)
	})
}

// nextRelease is the version that this tree will be released as. Raise it after each release.
const nextRelease = "0.11.0"

// A build from a git checkout takes its version from Go's build information. Other builds can set these variables with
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

// taggedVersion returns the version among a commit's ref names, or "". A release often has the commit of its last release
// candidate, and git names the candidate first. So a tag without a suffix wins.
func taggedVersion(refs string) string {
	prerelease := ""
	for _, tag := range releaseTag.FindAllStringSubmatch(refs, -1) {
		if !strings.Contains(tag[1], "-") {
			return tag[1]
		}
		prerelease = cmp.Or(prerelease, tag[1])
	}
	return prerelease
}

// describeBuild derives the version and the revision. A release has the version of its tag. Any other commit gets
// nextRelease plus the commit's time and hash, so that later builds compare as newer.
func describeBuild(release, source string, info *debug.BuildInfo) buildInfo {
	b, changed := buildInfo{Version: strings.TrimPrefix(release, "v")}, false
	if found := sourceText.FindStringSubmatch(source); found != nil {
		b.Revision, b.BuildDate = found[1], found[2]
		b.Version = cmp.Or(b.Version, taggedVersion(found[3]))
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
