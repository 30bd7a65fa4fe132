//go:build linux && long

package replay

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/contrib/cluster/fleet"
)

// idempotent matches the commands that are safe to repeat. They are retried until their output matches, because probes,
// gossip and elections take time.
var idempotent = regexp.MustCompile(`^(dig |for name in |curl -N |curl -s '?http|muster (consul compare|why|query|members|info|checks|kv (get|put)|catalog|rtt|watch|operator (raft list-peers|autopilot health))\b)`)

// TestReplay runs the transcripts of all pages.
func TestReplay(t *testing.T) {
	for _, tool := range []string{"dig", "nsupdate", "curl", "jq", "bash", "python3", "dnsmasq", "prometheus"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Fatalf("%s is not installed", tool)
		}
	}
	muster := os.Getenv("MUSTER") // a binary to use instead of a build of this tree
	if muster == "" {
		muster = filepath.Join(t.TempDir(), "muster")
		if out, err := exec.Command("go", "build", "-o", muster, "muster/cmd/muster").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	muster, err := filepath.Abs(muster)
	if err != nil {
		t.Fatal(err)
	}
	list, steps := pages(t), readSteps(t)
	config := clusterConfig(t, filepath.Join(repoRoot, "contrib/docs/reference/by-hand.md"))
	for _, page := range list {
		t.Run(filepath.Base(page), func(t *testing.T) {
			t.Parallel() // pages mostly wait, and each has its own addresses
			bySetting := map[string]*sandbox{}
			for _, b := range read(t, page) {
				if !b.marked || b.setting == "no" {
					continue
				}
				s := bySetting[b.setting]
				if s != nil && b.anew {
					s.close()
				}
				if s == nil || b.anew {
					agentConfig := "{}"
					if b.setting == "cluster" {
						agentConfig = config
					}
					s = newSandbox(t, b.setting, muster, agentConfig)
					bySetting[b.setting] = s
				}

				s.runSteps(steps[b.after])
				s.replay(b)
				s.runSteps(steps[b.then])
			}
		})
	}
}

// clusterConfig returns the configuration file that a page puts on every host.
func clusterConfig(t *testing.T, page string) string {
	t.Helper()
	for _, b := range read(t, page) {
		if b.setting == "cluster" && b.file == "/etc/muster.d/muster.json" {
			return strings.Join(b.lines, "\n")
		}
	}
	t.Fatalf("%s has no block for muster.json", page)
	return ""
}

func (s *sandbox) runSteps(steps []string) {
	s.t.Helper()
	for _, step := range steps {
		s.step(step)
	}
}

// replay runs the commands of a block, or writes it to its file.
func (s *sandbox) replay(b block) {
	s.t.Helper()
	if b.file != "" {
		name := b.host
		if name == "" {
			name = s.defaultHost
		}
		if s.hosts[name] == nil {
			s.t.Fatalf("%s: there is no host %q", b.at(), name)
		}
		s.write(s.hosts[name], b.file, strings.Join(b.lines, "\n"))
		return
	}
	list, err := parseCommands(b.lines)
	if err != nil {
		s.t.Errorf("%s: %v", b.at(), err)
	}
	for _, c := range list {
		c.text = strings.Replace(c.text, "go run ./cmd/muster ", "muster ", 1) // the program under test

		got := ""
		try := func(context.Context) (err error) {
			if got, err = s.run(c); outputMatches(c, got) {
				return nil
			}
			return errors.Join(errors.New("the output differs"), err)
		}
		err := try(s.t.Context())
		if err != nil && idempotent.MatchString(c.text) {
			err = fleet.Await(s.t.Context(), try)
		}
		if err != nil {
			s.t.Errorf("%s: %v\n%s$ %s\n%swant\n%s", b.at(), err, c.host, c.text, got, strings.Join(c.want, "\n"))
		}
	}
}
