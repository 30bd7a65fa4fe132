//go:build linux

// Package replay tests the manual. The default tests check its links, tables and replay directives.
// With the build tag "long", TestReplay runs its transcripts against real agents and compares the output.
//
// An HTML comment before a block says how to replay it:
//
//	<!-- replay: dev -->                        with an agent -dev that has the example services
//	<!-- replay: cluster -->                    with server1, server2, server3 and web1, set up as reference/by-hand.md says
//	<!-- replay: shell -->                      without an agent
//	<!-- replay: cluster anew -->               with a new cluster
//	<!-- replay: no, why not -->                not at all
//	<!-- replay: cluster file PATH on web1 -->  the block is not a transcript, and is written to this file
//	<!-- replay: cluster after NAME -->         after the steps NAME, a section of an archive in testdata
//	<!-- replay: cluster then NAME -->          followed by the steps NAME
//
// Steps do what the page only describes, one per line. "$ command" and "web1$ command" are retried
// until they succeed. "start", "stop", "kill" and "wipe" take a host, and "start" also takes flags.
// "end" kills the background commands. The blocks of a page that name the same setting share its agents.
package replay

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"
)

const repoRoot = "../../.."

// block is a fenced block of a page.
type block struct {
	page    string
	line    int    // of its fence
	kind    string // language of the fence
	marked  bool   // has a replay directive
	setting string // dev, cluster, shell, no
	anew    bool
	file    string // path to write the block to; empty for a transcript
	host    string // of the file
	after   string // name of the steps that run before the block
	then    string // name of the steps that follow the block
	lines   []string
}

func (b *block) at() string { return fmt.Sprintf("%s:%d", filepath.Base(b.page), b.line) }

var directive = regexp.MustCompile(`^(dev|cluster|shell)( anew)?(?: file (\S+)(?: on (\S+))?)?(?: after (\S+))?(?: then (\S+))?$|^(no), \S`)

// parseBlocks returns the fenced blocks of a page, and an error for each invalid or dangling replay directive.
func parseBlocks(page, text string) (list []block, errs []error) {
	var open *block    // the block whose fence is open
	var pending *block // the directive that waits for its block
	indent := ""       // of the fence
	for i, line := range strings.Split(text, "\n") {
		bare := strings.TrimSpace(line)
		fail := func(what string) { errs = append(errs, fmt.Errorf("%s:%d: %s", filepath.Base(page), i+1, what)) }
		comment, begins := strings.CutPrefix(bare, "<!-- replay:")
		switch {
		case open != nil && bare == "```":
			list, open = append(list, *open), nil
		case open != nil:
			open.lines = append(open.lines, strings.TrimPrefix(line, indent))
		case begins:
			comment, ends := strings.CutSuffix(comment, "-->")
			m := directive.FindStringSubmatch(strings.TrimSpace(comment))
			if m == nil || !ends {
				fail("invalid replay directive")
				m = make([]string, 8)
			}
			pending = &block{marked: true, setting: m[1] + m[7], anew: m[2] != "", file: m[3], host: m[4], after: m[5], then: m[6]}
		case strings.HasPrefix(bare, "```"):
			if open = pending; open == nil {
				open = &block{}
			}
			pending = nil
			open.page, open.line, open.kind = page, i+1, bare[3:]
			indent = line[:strings.Index(line, "```")]
		case bare != "" && pending != nil:
			fail("no block follows the replay directive")
			pending = nil
		}
	}
	return list, errs
}

// command is a command of a transcript and its expected output.
type command struct {
	host string // from the prompt; empty for the default host
	text string
	want []string
}

var prompt = regexp.MustCompile(`^([a-z0-9]*)\$ (.*)`)

// parseCommands splits a transcript into commands. A command continues until its single quotes are closed.
func parseCommands(lines []string) (list []command, err error) {
	for _, line := range lines {
		last := len(list) - 1
		m := prompt.FindStringSubmatch(line)
		switch {
		case last >= 0 && len(list[last].want) == 0 && strings.Count(list[last].text, "'")%2 == 1:
			list[last].text += "\n" + line
		case m != nil:
			list = append(list, command{host: m[1], text: m[2]})
		case last < 0:
			return nil, fmt.Errorf("%q precedes the first prompt", line)
		default:
			list[last].want = append(list[last].want, line)
		}
	}
	return list, nil
}

// manualDir holds the pages that agents serve and packages install.
const manualDir = repoRoot + "/contrib/docs/"

// manualPages returns the paths of all pages of the manual.
func manualPages(t *testing.T) []string {
	t.Helper()
	return slices.Concat(glob(t, manualDir+"*.md"), glob(t, manualDir+"*/*.md"))
}

// pages returns the paths of the README, the manual, the developers' pages and the pages that the manual refers to.
func pages(t *testing.T) []string {
	t.Helper()
	return slices.Concat(
		glob(t, repoRoot+"/README.md"),
		manualPages(t),
		glob(t, repoRoot+"/contrib/development/*.md"),
		glob(t, repoRoot+"/contrib/bench/*.md"),
	)
}

func glob(t *testing.T, pattern string) []string {
	t.Helper()
	list, err := filepath.Glob(pattern)
	if err != nil || len(list) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return list
}

func read(t *testing.T, page string) []block {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	list, errs := parseBlocks(page, string(text))
	for _, err := range errs {
		t.Error(err)
	}
	return list
}

// readSteps returns the steps in testdata by name.
func readSteps(t *testing.T) map[string][]string {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	steps := map[string][]string{}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, section := range archive.Files {
			if steps[section.Name] != nil {
				t.Errorf("%s: the name %s is taken", file, section.Name)
			}
			steps[section.Name] = strings.Split(strings.TrimSpace(string(section.Data)), "\n")
		}
	}
	return steps
}

func TestStepsMatchDirectives(t *testing.T) {
	steps, unused := readSteps(t), readSteps(t)
	for _, page := range pages(t) {
		for _, b := range read(t, page) {
			for _, name := range []string{b.after, b.then} {
				if name != "" && steps[name] == nil {
					t.Errorf("%s: testdata has no steps %s", b.at(), name)
				}
				delete(unused, name)
			}
		}
	}
	for name := range unused {
		t.Errorf("no block names the steps %s", name)
	}
}

// No transcript may be skipped silently.
func TestEveryTranscriptHasADirective(t *testing.T) {
	for _, page := range pages(t) {
		for _, b := range read(t, page) {
			if b.kind == "console" && !b.marked {
				t.Errorf("%s: a transcript without <!-- replay: ... --> before it", b.at())
			}
			if (b.kind != "console") != (b.file != "") && b.marked && b.setting != "no" {
				t.Errorf("%s: a block must be either a transcript or a file", b.at())
			}
		}
	}
}

func TestEveryBlockOfREADMEIsReplayed(t *testing.T) {
	for _, b := range read(t, repoRoot+"/README.md") {
		if b.setting != "dev" {
			t.Errorf("%s: the block needs <!-- replay: dev ... --> before it", b.at())
		}
	}
}

func TestParseBlocks(t *testing.T) {
	list, errs := parseBlocks("p.md", "<!-- replay: cluster file /a on web1 after x then y -->\n\n\n```json\n{}\n```\n  ```console\n  $ a '\n  b'\n    c\n  ```\n"+
		"<!-- replay: no, why -->\n\n```console\n```\n<!-- replay: no -->\n```\n```\n<!-- replay: dev -->\ntext\n")
	got := fmt.Sprintf("%+v", list)
	want := "[{page:p.md line:4 kind:json marked:true setting:cluster anew:false file:/a host:web1 after:x then:y lines:[{}]}" +
		" {page:p.md line:7 kind:console marked:false setting: anew:false file: host: after: then: lines:[$ a ' b'   c]}" +
		" {page:p.md line:14 kind:console marked:true setting:no anew:false file: host: after: then: lines:[]}" +
		" {page:p.md line:17 kind: marked:true setting: anew:false file: host: after: then: lines:[]}]"
	if got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	if fmt.Sprint(errs) != "[p.md:16: invalid replay directive p.md:20: no block follows the replay directive]" {
		t.Error(errs)
	}
	cmds, err := parseCommands(list[1].lines)
	if fmt.Sprintf("%q", cmds) != `[{"" "a '\nb'" ["  c"]}]` || err != nil {
		t.Errorf("%q, %v", cmds, err)
	}
	if _, err := parseCommands([]string{"c"}); err == nil {
		t.Error("output without a command is accepted")
	}
}
