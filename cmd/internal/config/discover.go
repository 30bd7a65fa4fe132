package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// DiscoverProgram queries cloud providers. It is cmd/discover of hashicorp/go-discover, which is larger than the agent;
// see contrib/package/build.sh.
const DiscoverProgram = "muster-discover"

// FindDiscover returns the path of [DiscoverProgram], which is beside this executable or in PATH.
func FindDiscover() (string, error) {
	if self, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(self), DiscoverProgram)
		if _, err := os.Stat(beside); !errors.Is(err, fs.ErrNotExist) {
			return beside, err
		}
	}

	program, err := exec.LookPath(DiscoverProgram)
	if err != nil {
		return "", fmt.Errorf("%s, which queries cloud providers, is neither beside muster nor in PATH: "+
			"install the deb or the rpm of a release, or build one with `contrib/package/build.sh -discover`", DiscoverProgram)
	}
	return program, nil
}

// DiscoverWarnings returns a warning if a join list needs [DiscoverProgram], and this host lacks it.
func (c *Config) DiscoverWarnings() []string {
	if !slices.ContainsFunc(slices.Concat(c.Gossip.LAN.Join, c.Gossip.WAN.Join), IsDiscovery) {
		return nil
	}

	if _, err := FindDiscover(); err != nil {
		return []string{`the agent cannot join by "provider=": ` + err.Error()}
	}
	return nil
}
