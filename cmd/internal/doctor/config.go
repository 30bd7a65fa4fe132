package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"muster/cmd/internal/terminal"
)

// configFacts describes the config files.
type configFacts struct {
	paths    []string
	problems []string
	loadErr  error // why no agent can start from them without flags, or nil
	warnings []string
	exposed  []string // world-readable files with the gossip key, and their modes
}

func checkConfig(_ context.Context, c *agentInfo) []Finding {
	f := configFacts{paths: c.Paths, warnings: c.warnings}
	if c.self == nil { // a running agent has flags that complete the files, as the packaged service does
		f.loadErr = c.loadErr
	}
	for _, p := range c.problems {
		f.problems = append(f.problems, p.Error())
	}
	exposed, err := exposedKeys(c.Paths)
	if err != nil {
		return fail("run doctor as a user who may read them", "cannot be read: %v", err)
	}
	f.exposed = exposed
	return f.evaluate()
}

func (f configFacts) evaluate() []Finding {
	if len(f.problems) > 0 {
		return fail("`muster validate "+strings.Join(f.paths, " ")+"` lists all", "%s: %s", terminal.Count(len(f.problems), "mistake"), f.problems[0])
	}
	var out []Finding
	if len(f.exposed) > 0 {
		out = append(out, warn("chmod o-r", "everyone may read the gossip key: %s", shortList(f.exposed))...)
	}
	if f.loadErr != nil {
		first, _, _ := strings.Cut(f.loadErr.Error(), "\n")
		out = append(out, warn("this is fine if the agent's flags set it", "the agent cannot start with these files alone: %s", first)...)
	}
	for _, w := range f.warnings {
		out = append(out, warn("", "%s", w)...)
	}
	if len(out) == 0 {
		return ok("no mistake in %s", strings.Join(f.paths, ", "))
	}
	return out
}

// maxConfigSize is the size of the largest file that is searched for a key.
const maxConfigSize = 1 << 20

// exposedKeys lists the world-readable config files that set encrypt.
func exposedKeys(paths []string) ([]string, error) {
	var out []string
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		names := []string{path}
		if info.IsDir() {
			names = nil
			for _, kind := range []string{"*.json", "*.hcl"} {
				found, err := filepath.Glob(filepath.Join(path, kind))
				if err != nil {
					return nil, err
				}
				names = append(names, found...)
			}
		}
		for _, name := range names {
			mode, exposed, err := exposedKey(name)
			if err != nil {
				return nil, err
			}
			if exposed {
				out = append(out, fmt.Sprintf("%s (mode %04o)", name, mode))
			}
		}
	}
	return out, nil
}

func exposedKey(name string) (mode fs.FileMode, exposed bool, err error) {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxConfigSize || info.Mode().Perm()&0o004 == 0 {
		return 0, false, err
	}
	text, err := os.ReadFile(name)
	return info.Mode().Perm(), setsKey.Match(text), err
}

// setsKey matches the gossip key setting in JSON and HCL.
var setsKey = regexp.MustCompile(`(^|[\s{,])"?encrypt"?\s*[:=]`)
