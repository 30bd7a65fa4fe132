package switchover

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/config"
)

// Root never reads Consul's files with its own rights. Otherwise the user consul could plant a link to /etc/shadow, and
// have it copied to a place that muster's user can read.

// maxFileBytes is the agent's limit for a config file.
const maxFileBytes = 16 << 20

// file is the content of a file, and where it comes from.
type file struct {
	Path     string
	Text     []byte
	modified time.Time
}

// opener is [os.OpenFile], or that method of an [os.Root].
type opener func(string, int, fs.FileMode) (*os.File, error)

// readRegular reads a file, but does not wait for a pipe or read a device.
func readRegular(open opener, path string) (file, error) {
	f, err := open(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return file{}, err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return file{}, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return file{}, fmt.Errorf("%s is not a regular file of at most %d MiB", f.Name(), maxFileBytes>>20)
	}

	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes))
	return file{Path: path, Text: text, modified: info.ModTime()}, err
}

func hashOf(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }

// runAs calls f with a user's access to files.
func runAs(user config.AgentUser, f func() error) error {
	var err error
	if refused := user.Run(func() { err = f() }); refused != nil {
		return refused
	}
	return err
}

// configPaths returns the config files and directories on Consul's command line. dir is its working directory.
func configPaths(args []string, dir string) []string {
	var paths []string
	for i, arg := range args {
		flag, path, hasValue := strings.Cut(arg, "=")
		if !slices.Contains([]string{"-config-dir", "--config-dir", "-config-file", "--config-file"}, flag) {
			continue
		}

		if !hasValue && i+1 < len(args) {
			path = args[i+1]
		}
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		paths = append(paths, filepath.Clean(path))
	}
	return paths
}

// serviceFiles returns those of Consul's config files that have nothing but services and checks, and that muster does not
// have yet. Consul's settings are not for muster, so a service in a file with settings is reported as missing later.
func (s *Switch) serviceFiles(consul *agent) ([]file, error) {
	dir, err := os.Readlink(filepath.Join(consul.process, "cwd"))
	if err != nil {
		return nil, err
	}

	var all []file
	err = runAs(consul.user, func() (err error) {
		all, err = readConfigFiles(configPaths(consul.args, dir))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read Consul's configuration as Consul's user: %w", err)
	}

	var wanted []file
	taken := map[string]bool{}
	for _, f := range all {
		copiedByHand, err := exists(filepath.Join(s.path(config.PackageConfigDir), filepath.Base(f.Path)))
		if err != nil {
			return nil, err
		}
		copiedBefore, err := exists(s.placeOfCopy(f))
		if err != nil {
			return nil, err
		}

		if config.HasOnlyDefinitions(f.Path, f.Text) && !copiedByHand && !copiedBefore && !taken[s.placeOfCopy(f)] {
			taken[s.placeOfCopy(f)] = true
			wanted = append(wanted, f)
		}
	}
	return wanted, nil
}

func (s *Switch) placeOfCopy(f file) string {
	return filepath.Join(s.path(config.PackageConfigDir), "consul-"+filepath.Base(f.Path))
}

// readConfigFiles reads files, and those in directories. It leaves out the names that muster would not read.
func readConfigFiles(paths []string) ([]file, error) {
	var names []string
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			names = append(names, path)
			continue
		}

		inside, err := filesIn(os.OpenFile, path)
		if err != nil {
			return nil, err
		}
		names = append(names, inside...)
	}

	var files []file
	for _, name := range names {
		if !config.IsConfigFile(filepath.Base(name)) {
			continue
		}
		f, err := readRegular(os.OpenFile, name)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

// filesIn lists a directory without its subdirectories, but does not wait for a pipe in its place. A missing directory is
// empty.
func filesIn(open opener, dir string) ([]string, error) {
	f, err := open(dir, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()

	entries, err := f.ReadDir(-1)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, filepath.Join(dir, e.Name()))
		}
	}
	slices.Sort(names)
	return names, nil
}

// registrationDirs are the parts of Consul's data directory that an adoption reads, each after its parent.
var registrationDirs = []string{"services", "checks", "checks/state"}

// copyData copies the registrations and tokens of Consul's agent into a new directory that muster's group can read.
func (h *host) copyData(to string) error {
	var files []file
	err := runAs(h.consul.user, func() (err error) {
		files, err = readData(h.settings.DataDir)
		return err
	})
	if err != nil {
		return fmt.Errorf("read %s as Consul's user: %w", h.settings.DataDir, err)
	}

	if err := os.RemoveAll(to); err != nil {
		return err
	}
	return writeData(to, files, h.muster.user.Group())
}

// readData follows no link that leaves the directory, because Consul may run as root.
func readData(dir string) ([]file, error) {
	root, err := os.OpenRoot(dir + "/") // without the slash, it would wait for a pipe
	if err != nil {
		return nil, err
	}
	defer root.Close()

	names := []string{"acl-tokens.json"}
	for _, sub := range registrationDirs {
		inside, err := filesIn(root.OpenFile, sub)
		if err != nil {
			return nil, err
		}
		names = append(names, inside...)
	}

	var files []file
	for _, name := range names {
		f, err := readRegular(root.OpenFile, name)
		switch {
		case errors.Is(err, fs.ErrNotExist): // a running Consul deletes files at any time
		case err != nil:
			return nil, err
		default:
			files = append(files, f)
		}
	}
	return files, nil
}

// writeData writes files below a new directory, so that they survive a power cut.
func writeData(dir string, files []file, group int) error {
	dirs := []string{dir}
	for _, sub := range registrationDirs {
		dirs = append(dirs, filepath.Join(dir, sub))
	}
	for _, path := range dirs {
		if err := errors.Join(os.Mkdir(path, 0o700), os.Chown(path, -1, group), os.Chmod(path, 0o750)); err != nil {
			return err
		}
	}

	// The time of a TTL check's file says when its first status expires.
	var written []string
	for _, f := range files {
		path := filepath.Join(dir, f.Path)
		err := errors.Join(os.WriteFile(path, f.Text, 0o600), os.Chown(path, -1, group), os.Chmod(path, 0o640),
			os.Chtimes(path, f.modified, f.modified))
		if err != nil {
			return err
		}
		written = append(written, path)
	}

	// The ports are closed meanwhile. Syncing after the last write lets the file system commit many files at once.
	return atomicfile.SyncEach(slices.Concat(written, dirs, []string{filepath.Dir(dir)}))
}
