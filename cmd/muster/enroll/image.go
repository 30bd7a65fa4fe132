package enroll

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/image"
)

// useImageDirs makes the image's volume the default for -config-dir and -data-dir, because the agent looks there.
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
	return c.Set("config-dir", dir)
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
