package doctor

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/catalog/pkg/decode"
	"muster/cmd/internal/config"
)

// addDefaultDir reads the package's config files, if the user has named none and they are this agent's.
func (c *agentInfo) addDefaultDir(ctx context.Context) {
	if len(c.Paths) > 0 || !c.mayBePackaged() {
		return
	}
	if _, err := os.Stat(c.DefaultDir); err != nil {
		return
	}

	// The files get their own timeout, because a hung agent may have used up that of ctx.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Timeout)
	defer cancel()

	paths := []string{c.DefaultDir}
	c.useDefaultFiles(paths, readConfigFiles(ctx, paths), os.Geteuid() == 0)
}

// mayBePackaged is false for an agent that is known not to be the package's, such as one with -dev.
func (c *agentInfo) mayBePackaged() bool {
	if c.self == nil {
		return true
	}

	return c.local && filepath.Clean(c.settings.DataDir) == config.PackageDataDir
}

// useDefaultFiles takes over files that the user has not asked for, so they must raise no false alarm.
func (c *agentInfo) useDefaultFiles(paths []string, files configFiles, isRoot bool) {
	if !isRoot && files.lacksPermission() {
		c.defaultDirDenied = true
		return
	}

	c.Paths = paths
	c.configFiles = files

	// Other checks would use the files' settings too. They would take the ports of an agent that refuses our token for
	// another program's, and certificates that only root may read for damaged ones.
	if !isUnreachable(c.agentErr) && (c.self == nil || !isRoot) {
		c.cfg = nil
		c.loadErr = nil
	}
}

// lacksPermission reports whether this user may not read the files, or a file that they name.
func (f configFiles) lacksPermission() bool {
	// A problem keeps only the text of its cause.
	denied := func(text string) bool { return strings.Contains(text, fs.ErrPermission.Error()) }

	if f.loadErr != nil && denied(f.loadErr.Error()) {
		return true
	}
	return slices.ContainsFunc(f.problems, func(p decode.Problem) bool { return denied(p.Message) })
}
