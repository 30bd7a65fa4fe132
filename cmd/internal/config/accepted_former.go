package config

import (
	"bytes"
	"crypto/sha256"
	"path/filepath"
	"slices"

	"muster/catalog/pkg/checkedjson"
)

// formerAcceptedName is the file in which 0.2.0 saved the accepted config files.
const formerAcceptedName = "accepted-files"

// formerAcceptedFile is an entry of that file, which maps absolute paths to them.
type formerAcceptedFile struct {
	SHA256   []byte
	Settings bool // it has settings, and its text is not saved
	Text     string
	// ServiceChecks counts the checks that name their service, in a file with settings.
	ServiceChecks int
}

// readFormerAccepted converts the file of 0.2.0. It has no order, so the present files give one.
func readFormerAccepted(dataDir string, now *Files) (accepted, error) {
	var former map[string]formerAcceptedFile
	if err := checkedjson.Read(filepath.Join(dataDir, formerAcceptedName), &former); err != nil {
		return accepted{}, err
	}

	var paths []string
	texts := map[string][]byte{}
	for _, f := range now.list {
		paths = append(paths, absolute(f.path))
		texts[absolute(f.path)] = f.text
	}
	for _, path := range sortedKeys(former) {
		if !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}

	var record accepted
	for _, path := range paths {
		was, found := former[path]
		sum := sha256.Sum256(texts[path])
		unchanged := bytes.Equal(was.SHA256, sum[:])

		switch {
		case !found:
		case was.Settings:
			version := acceptedFile{Path: path, SHA256: was.SHA256}
			record.Settings = append(record.Settings, version)
			if was.ServiceChecks > 0 || (unchanged && outlineOf(path, texts[path]).hasDefinitions()) {
				record.Definitions = append(record.Definitions, version)
			}
		case !isBlank([]byte(was.Text)):
			record.Definitions = append(record.Definitions, acceptedFile{Path: path, Text: was.Text})
		}
	}
	return record, nil
}
