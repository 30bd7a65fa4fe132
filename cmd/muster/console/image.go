package console

import (
	"os"
	"path/filepath"

	"muster/cmd/internal/image"
)

// Sudo returns what goes before a command in advice, if the command needs this host's token or files.
func (con *Console) Sudo() string { return image.Sudo(con.Env) }

// ImageEnrolmentDir returns the directory in the image's volume that has or gets the files of init and enroll. It is
// empty outside the image, and in a container that has those files in a mount at the package's directory.
func (con *Console) ImageEnrolmentDir() string {
	if _, err := os.Stat(filepath.Join(con.HostRoot, ConfigDir, SettingsFile)); err == nil {
		return ""
	}
	return image.EnrolmentDir(con.Env, con.HostRoot)
}
