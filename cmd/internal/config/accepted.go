package config

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checksum"
)

// acceptedName is the file in the data directory that holds the last accepted config files.
const acceptedName = "accepted-files"

// acceptedFiles is the body of that file, after a line with its checksum. It is JSON, by absolute path.
type acceptedFiles map[string]acceptedFile

// acceptedFile is the last accepted version of a config file. Its field names are JSON keys.
type acceptedFile struct {
	SHA256   []byte
	Settings bool   `json:",omitempty"` // it has settings. Its text is not kept then, and so neither are their secrets
	Text     string `json:",omitempty"`
	// ServiceChecks counts the checks that name their service, in a file with settings.
	ServiceChecks int `json:",omitempty"`
}

func accept(text []byte) acceptedFile {
	sum := sha256.Sum256(text)
	if o := outlineOf(text); o.hasSettings() {
		return acceptedFile{SHA256: sum[:], Settings: true, ServiceChecks: o.serviceChecks()}
	}
	return acceptedFile{SHA256: sum[:], Text: string(text)}
}

// is reports whether a file is still this version.
func (a acceptedFile) is(f configFile) bool {
	sum := sha256.Sum256(f.text)
	return f.err == nil && bytes.Equal(a.SHA256, sum[:])
}

// absolute returns the key of a file in acceptedFiles.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path // the working directory is gone
}

func readAccepted(dataDir string) (acceptedFiles, error) {
	data, err := os.ReadFile(filepath.Join(dataDir, acceptedName))
	if err == nil {
		data, err = checksum.CutHeader(data)
	}
	var files acceptedFiles
	if err == nil {
		err = json.Unmarshal(data, &files)
	}
	if err != nil {
		return nil, err
	}
	return files, nil
}

// hasRun reports whether an agent has run with a data directory, given the error of readAccepted. Earlier releases
// saved no accepted files, but a catalog.
func hasRun(dataDir string, readErr error) bool {
	if !errors.Is(readErr, fs.ErrNotExist) {
		return true
	}
	views, _ := os.ReadDir(filepath.Join(dataDir, "view")) // a client's; it may be missing
	committed, err := os.Stat(filepath.Join(dataDir, "raft", "committed"))
	return len(views) > 0 || err == nil && committed.Size() > 0
}

// SaveAccepted saves the files of a configuration that the agent has applied, for a later [Start]. Only the agent's user
// can read the copy, because definitions may hold tokens.
func (c *Config) SaveAccepted() error {
	if c.DataDir == "" || c.Origin == nil {
		return nil
	}
	saved, _ := readAccepted(c.DataDir) // without it, all is saved anew
	files, changed := acceptedFiles{}, saved == nil
	for _, f := range c.Origin.Files.list {
		path := absolute(f.path)
		was, known := saved[path]
		switch held := c.Origin.fallback.holds(f.path); {
		case known && (held || was.is(f)):
			files[path] = was
		case !held:
			files[path], changed = accept(f.text), true
		}
	}
	if !changed && len(files) == len(saved) {
		return nil
	}
	data, err := json.Marshal(files)
	if err == nil {
		err = atomicfile.Replace(filepath.Join(c.DataDir, acceptedName), checksum.PrependHeader(data))
	}
	if err != nil {
		return fmt.Errorf("save the accepted config files: %w", err)
	}
	return nil
}
