package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// path reads a file of any name, or the *.json and *.hcl files of a directory in name order. It skips subdirectories.
func (r *reader) path(path string) {
	info, err := os.Stat(path)
	if err != nil {
		r.fail(path, err)
		return
	}
	if !info.IsDir() {
		r.file(path)
		return
	}
	entries, err := os.ReadDir(path) // sorted by name
	if err != nil {
		r.fail(path, err)
		return
	}
	before := len(r.files)
	for _, e := range entries {
		name := filepath.Join(path, e.Name())
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			continue
		}
		if read, why := fileByName(e.Name()); read {
			r.file(name)
		} else if why != "" {
			r.warnings = append(r.warnings, name+": skipped: "+why)
			r.skipped = append(r.skipped, name+" ("+why+")")
		}
	}
	if len(r.files) == before {
		r.warnings = append(r.warnings, path+": holds no configuration: no file here ends in .json or .hcl")
	}
}

// ignoredSuffixes mark files that are skipped without a warning: backups of editors and package managers, and
// certificates.
var ignoredSuffixes = []string{
	"~", "#", ".bak", ".swp", ".swo", ".tmp", ".orig", ".rej",
	".dpkg-old", ".dpkg-dist", ".dpkg-new", ".dpkg-tmp", ".ucf-old", ".ucf-dist", ".rpmsave", ".rpmnew", ".rpmorig",
	".pem", ".crt", ".cer", ".key",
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
