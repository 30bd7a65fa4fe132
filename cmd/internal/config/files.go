package config

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/catalog/pkg/fileversion"
)

// Files is one reading of an agent's config files and directories. It is immutable.
type Files struct {
	paths    []string
	list     []configFile // in the order of decoding
	warnings []string
	skipped  []string // see [Config.Skipped]
	// forStart makes a bad certificate of HTTPS a [Config.ClosedHTTPS], and no error.
	forStart bool
}

// configFile is what a path held.
type configFile struct {
	path string
	text []byte
	err  error
	// version is zero if the next poll must read the file again.
	version fileversion.Version
	// pipe is set for a path that can be read only once.
	pipe bool
	// accepted is set for a version from the data directory, with which an agent has run.
	accepted bool
	// onlySettings leaves out the file's services and checks.
	onlySettings bool
	// unused is [acceptedFile.Unused].
	unused []unitID
}

// ReadFiles reads files of any name, and the *.json and *.hcl files of directories in name order. It skips
// subdirectories. Errors surface when the files are loaded.
func ReadFiles(paths []string) *Files { return readFiles(paths, readFile) }

// SkippedIn returns what [Config.Skipped] would have for these paths. It opens no file.
func SkippedIn(paths []string) []string {
	return readFiles(paths, func(path string, _ fs.FileInfo) configFile { return configFile{path: path} }).skipped
}

// Afresh reads the same paths again. A pipe without a writer keeps its text.
func (f *Files) Afresh() *Files {
	before := f.byPath()
	var warnings []string

	next := readFiles(f.paths, func(path string, info fs.FileInfo) configFile {
		if info.Mode()&fs.ModeNamedPipe == 0 {
			return readFile(path, info)
		}

		text, err := readPipeAgain(path, pipeTimeout)
		if was := before[path]; was.pipe && errors.Is(err, errNoWriter) {
			warnings = append(warnings, path+": "+err.Error()+", so its last text stays")
			return was
		}
		return configFile{path: path, text: text, err: err, pipe: true}
	})

	next.warnings = append(next.warnings, warnings...)
	return next
}

// Again returns what the paths hold now. It is cheap enough to poll: it reads no unchanged file, and no pipe.
func (f *Files) Again() *Files {
	before := f.byPath()
	return readFiles(f.paths, func(path string, info fs.FileInfo) configFile {
		was, known := before[path]
		switch {
		case known && (!info.Mode().IsRegular() || was.version.Matches(info)):
			return was
		case info.Mode()&fs.ModeNamedPipe != 0:
			return configFile{path: path, err: errors.New("is a pipe")}
		}
		return readFile(path, info)
	})
}

// Changed lists the files that differ between two readings, or that only one has.
func (f *Files) Changed(other *Files) (paths []string) {
	others := other.byPath()
	for path, file := range f.byPath() {
		if was, known := others[path]; !known || !was.equal(file) {
			paths = append(paths, path)
		}
		delete(others, path)
	}
	paths = append(paths, sortedKeys(others)...)
	slices.Sort(paths)
	return paths
}

func (f *Files) byPath() map[string]configFile {
	out := make(map[string]configFile, len(f.list))
	for _, file := range f.list {
		out[file.path] = file
	}
	return out
}

// with returns a reading of the same paths with other files.
func (f *Files) with(list []configFile) *Files {
	out := *f
	out.list = list
	return &out
}

// Adding returns the reading as it would be with one more file, which overrides the others.
func (f *Files) Adding(path string, text []byte) *Files {
	return f.with(append(slices.Clone(f.list), configFile{path: path, text: text}))
}

// Without returns the reading as it would be without a file.
func (f *Files) Without(path string) *Files {
	return f.with(slices.DeleteFunc(slices.Clone(f.list), func(file configFile) bool { return file.path == path }))
}

func (f configFile) equal(other configFile) bool {
	return bytes.Equal(f.text, other.text) && (f.err == nil) == (other.err == nil)
}

func readFiles(paths []string, read func(string, fs.FileInfo) configFile) *Files {
	f := &Files{paths: paths}
	for _, path := range paths {
		info, err := os.Stat(path)
		switch {
		case err != nil:
			f.list = append(f.list, configFile{path: path, err: err})
		case info.IsDir():
			f.readDir(path, read)
		default:
			f.list = append(f.list, read(path, info))
		}
	}
	return f
}

func (f *Files) readDir(dir string, read func(string, fs.FileInfo) configFile) {
	entries, err := os.ReadDir(dir) // sorted by name
	if err != nil {
		f.list = append(f.list, configFile{path: dir, err: err})
		return
	}
	before := len(f.list)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		switch wanted, why := fileByName(e.Name()); {
		case err == nil && info.IsDir():
		case wanted && err != nil:
			f.list = append(f.list, configFile{path: path, err: err})
		case wanted:
			f.list = append(f.list, read(path, info))
		case why != "":
			f.warnings = append(f.warnings, path+": skipped: "+why)
			f.skipped = append(f.skipped, path+" ("+why+")")
		}
	}
	if len(f.list) == before {
		f.warnings = append(f.warnings, dir+": holds no configuration: no file here ends in .json or .hcl")
	}
}

func readFile(path string, info fs.FileInfo) configFile {
	f := configFile{path: path, pipe: !info.Mode().IsRegular()}
	version := fileversion.Of(info)
	f.text, f.err = readLimited(path)
	if f.err == nil {
		f.version = version
	}
	return f
}

// readLimited reads a file or pipe up to one byte past the limit, so that the decoder can report it as too large.
func readLimited(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxConfigBytes+1))
}

// ignoredSuffixes mark files that are skipped without a warning: backups of editors and package managers, and
// certificates.
var ignoredSuffixes = []string{
	"~", "#", ".bak", ".swp", ".swo", ".tmp", ".orig", ".rej",
	".dpkg-old", ".dpkg-dist", ".dpkg-new", ".dpkg-tmp", ".ucf-old", ".ucf-dist", ".rpmsave", ".rpmnew", ".rpmorig",
	".pem", ".crt", ".cer", ".key",
}

// IsConfigFile reports whether an agent reads a file with this name in a config directory.
func IsConfigFile(name string) bool {
	read, _ := fileByName(name)
	return read
}

// fileByName decides whether to read a file in a config directory. why is the warning for a skipped file, or "" if
// nobody would take it for configuration.
func fileByName(name string) (read bool, why string) {
	ext := filepath.Ext(name)
	config := ext == ".json" || ext == ".hcl"
	switch {
	case strings.HasPrefix(name, ".#"): // an Emacs lock, which is a dangling link
		return false, ""
	case strings.HasPrefix(name, ".") && config:
		return false, "hidden files are not read"
	case strings.HasPrefix(name, "."), slices.ContainsFunc(ignoredSuffixes, func(end string) bool { return strings.HasSuffix(name, end) }):
		return false, ""
	case config:
		return true, ""
	}
	return false, "its name does not end in .json or .hcl"
}
