package enroll

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/image"
	"muster/cmd/muster/console"
)

// useImageDirs makes the image's volume the default for -config-dir and -data-dir, because the agent looks there. If the
// user has mounted a place for the configuration, the files go there instead, and the files in it are read.
func (s *commandSet) useImageDirs(c *cli.Context) error {
	dir := s.ImageEnrolmentDir()
	if dir == "" || c.IsSet("config-dir") {
		return nil
	}

	if !c.IsSet("data-dir") {
		if err := c.Set("data-dir", filepath.Dir(dir)); err != nil {
			return err
		}
	}

	if _, err := os.Stat(dir); err != nil && isWritableMount(s.HostRoot, console.ConfigDir) {
		dir = filepath.Join(s.HostRoot, console.ConfigDir)
	}
	return c.Set("config-dir", dir)
}

// isWritableMount reports whether a directory is a mount point in which this user can create files. root is "/", except
// in tests.
func isWritableMount(root, dir string) bool {
	const mountPoint = 4 // the field of a line

	table, _ := os.ReadFile(filepath.Join(root, "/proc/self/mountinfo")) // without it, the volume is the safe choice
	isAtDir := func(line string) bool {
		fields := strings.Fields(line)
		return len(fields) > mountPoint && fields[mountPoint] == dir
	}
	if !slices.ContainsFunc(strings.Split(string(table), "\n"), isAtDir) {
		return false
	}

	probe, err := os.MkdirTemp(filepath.Join(root, dir), ".probe")
	return err == nil && os.Remove(probe) == nil
}

// isImageAgent reports whether the image's entry point starts the agent with this host's files.
func (s *commandSet) isImageAgent(h *host) bool {
	return image.Runs(s.Env) && h.conf.Name() == s.HostConfigDir()
}

// printImageStart says how to start the agent of a container. The entry point runs enroll before each start of the
// agent, so the text must also make sense there.
func printImageStart(w io.Writer, h *host, changed bool) {
	switch {
	case !changed:
	case h.hasState():
		fmt.Fprintln(w, "The agent uses the new settings from its container's next start.")
	default:
		fmt.Fprintf(w, "A container that has this volume at %s runs the agent with the command `agent`.\n", h.data.Name())
	}
}

// warnOfContainerAddress says that the invitations of init may soon lead nowhere.
func (s *commandSet) warnOfContainerAddress(c *cli.Context, h *host) {
	if !image.Runs(s.Env) || c.IsSet("server-addr") || h.bind != "" || h.advertise != "" {
		return
	}
	s.Warnf("the invitations name this container's address, %s. Unless it is the host's, the agent's container may get another. "+
		"In that case, run `muster invite create` there for new invitations. With -server-addr, init puts a DNS name into them", h.before.AdvertiseAddr)
}
