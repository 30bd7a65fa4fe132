package config

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checkedjson"
)

// acceptedName is the file in the data directory that holds [accepted], as JSON after a line with its checksum.
const acceptedName = "accepted-config"

// accepted holds the config files with which an agent has last run. A file with both settings and definitions is in both
// lists, perhaps in different versions. The field names are JSON keys.
type accepted struct {
	// Settings are the files with settings, in their order.
	Settings []acceptedFile `json:",omitempty"`
	// Started are the files with settings at the agent's start, if a reload has since left keys that wait for a restart.
	// The agent has never run with the new values of those keys.
	Started *[]acceptedFile `json:",omitempty"`
	// Definitions are the files with services and checks, and those that hold nothing. After a start with a wrong file,
	// a file may be here in several versions, the oldest first.
	Definitions []acceptedFile `json:",omitempty"`
	// Deleted are the IDs of services in Definitions that do not run in any version.
	Deleted []string `json:",omitempty"`
	// Strict is strict_service_files.
	Strict bool `json:",omitempty"`
	// Flags is the hash of the agent's flags. A record that 0.3.0 has saved has none.
	Flags string `json:",omitempty"`
}

// acceptedFile is one version of a config file.
type acceptedFile struct {
	Path string // absolute
	Text string `json:",omitempty"`
	// SHA256 stands in for a text that is not saved. The version is then known only while the file is unchanged.
	SHA256 []byte `json:",omitempty"`
	// Unused are the units that the agent has not taken from this version.
	Unused []unitID `json:",omitempty"`
}

func (a acceptedFile) isKnown() bool { return a.SHA256 == nil }

// acceptedOf returns the record of files that are used as they are.
func acceptedOf(files *Files, strict bool) accepted {
	record := accepted{Strict: strict}
	for _, f := range files.list {
		if f.isEmpty() {
			continue
		}

		// Whoever passes settings through a pipe keeps them off the disk on purpose. A strict agent needs no text.
		version := acceptedFile{Path: absolute(f.path), Text: string(f.text)}
		if f.pipe || strict {
			sum := sha256.Sum256(f.text)
			version = acceptedFile{Path: version.Path, SHA256: sum[:]}
		}

		o := outlineOf(f.path, f.text)
		if o.hasSettings() {
			record.Settings = append(record.Settings, version)
		}
		if o.hasDefinitions() || !o.hasSettings() {
			record.Definitions = append(record.Definitions, version)
		}
	}
	return record
}

// versions are the versions of files, by absolute path.
type versions map[string]acceptedFile

func versionsOf(list []acceptedFile) versions {
	byPath := make(versions, len(list))
	for _, a := range list {
		byPath[a.Path] = a
	}
	return byPath
}

// of returns the version of a file.
func (v versions) of(f configFile) (acceptedFile, bool) {
	a, found := v[absolute(f.path)]
	return a, found
}

// has reports whether a file is unchanged.
func (v versions) has(f configFile) bool {
	a, found := v.of(f)
	return found && f.err == nil && a.isKnown() && a.Text == string(f.text)
}

// completed returns a list with the texts that are not saved, where the files still have them.
func completed(list []acceptedFile, now map[string]configFile) []acceptedFile {
	list = slices.Clone(list)
	for i, a := range list {
		f := now[a.Path]
		if sum := sha256.Sum256(f.text); !a.isKnown() && bytes.Equal(a.SHA256, sum[:]) {
			list[i] = acceptedFile{Path: a.Path, Text: string(f.text), Unused: a.Unused}
		}
	}
	return list
}

// absolute returns the path under which a file is saved.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path // the working directory is gone
}

// readAccepted returns fs.ErrNotExist if no agent has saved its files. now are the present files.
func readAccepted(dataDir string, now *Files) (accepted, error) {
	// This release deletes the former file. So if both exist, the former is from a return to an earlier release.
	record, err := readFormerAccepted(dataDir, now)
	if errors.Is(err, fs.ErrNotExist) {
		err = checkedjson.Read(filepath.Join(dataDir, acceptedName), &record)
	}
	if err != nil {
		return accepted{}, err
	}
	return record, nil
}

// hasRun reports whether an agent has run with a data directory. Early releases saved no accepted files, but a catalog.
func hasRun(dataDir string) bool {
	if dataDir == "" {
		return false
	}
	for _, name := range []string{acceptedName, formerAcceptedName} {
		if _, err := os.Stat(filepath.Join(dataDir, name)); !errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}

	views, _ := os.ReadDir(filepath.Join(dataDir, "view")) // a client's; it may be missing
	return len(views) > 0 || hasCommitted(dataDir)
}

// hasCommitted reports whether a server has been part of a cluster.
func hasCommitted(dataDir string) bool {
	committed, err := os.Stat(filepath.Join(dataDir, "raft", "committed"))
	return err == nil && committed.Size() > 0
}

// accepted returns the record of a configuration that has an Origin.
func (c *Config) accepted() accepted {
	if c.Origin.record != nil {
		return *c.Origin.record
	}

	record := acceptedOf(c.Origin.Files, c.StrictServiceFiles)
	if len(c.PendingRestart) > 0 {
		record.Started = c.Origin.started
	}
	return record
}

// startedWith returns the files with the settings that the agent has had since its start.
func (c *Config) startedWith() *[]acceptedFile {
	record := c.accepted()
	if record.Started != nil {
		return record.Started
	}
	return &record.Settings
}

// SaveAccepted saves the files of a configuration with which the agent runs, for a later [Start]. Only the agent's user
// can read the copy, because it holds keys and tokens.
func (c *Config) SaveAccepted() error {
	if c.DataDir == "" || c.Origin == nil {
		return nil
	}

	// The accepted files of 0.3.0 may have the only copy of the enrolment, so they are replaced last.
	if err := c.saveEnrolment(); err != nil {
		return fmt.Errorf("save a copy of %s: %w", EnrolmentFile, err)
	}

	record := c.accepted()
	record.Flags = c.Origin.flags
	if err := record.save(c.DataDir); err != nil {
		return fmt.Errorf("save the accepted config files: %w", err)
	}
	return nil
}

func (a accepted) save(dataDir string) error {
	data, err := checkedjson.Encode(a)
	if err != nil {
		return err
	}

	if err := replaceIfChanged(filepath.Join(dataDir, acceptedName), data); err != nil {
		return err
	}

	former := filepath.Join(dataDir, formerAcceptedName)
	if _, err := os.Lstat(former); err != nil {
		return nil
	}
	return atomicfile.Remove(former)
}

func replaceIfChanged(path string, data []byte) error {
	if saved, _ := os.ReadFile(path); bytes.Equal(saved, data) { // what cannot be read is written anew
		return nil
	}
	return atomicfile.Replace(path, data)
}
