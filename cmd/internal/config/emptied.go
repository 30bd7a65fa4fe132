package config

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"

	"muster/catalog/pkg/bom"
)

// errEmptied is the error of a file that had content, and has none now. A full disk or a power cut leaves such a file.
var errEmptied = errors.New("is empty, but had content: restore it. If that is meant, delete it, or write {}")

// isBlank allows a byte order mark, which editors on Windows leave in an empty file.
func isBlank(text []byte) bool {
	return len(bytes.TrimSpace(bom.Trim(text))) == 0
}

func (f configFile) isEmpty() bool { return (f.err == nil || f.err == errEmptied) && isBlank(f.text) }

// refusingEmptied returns a reading in which the empty files that had content are mistakes. It returns f if there are none.
func (f *Files) refusingEmptied(hadContent func(configFile) bool) *Files {
	out := f
	for i, file := range f.list {
		if !file.isEmpty() || !hadContent(file) {
			continue
		}
		if out == f {
			out = f.with(slices.Clone(f.list))
		}
		out.list[i].err = errEmptied
	}
	return out
}

// RefusingEmptied returns a reading that does not load if it has an empty file which has content in running.
func (f *Files) RefusingEmptied(running *Files) *Files {
	before := running.byPath()
	return f.refusingEmptied(func(file configFile) bool { return !isBlank(before[file.path].text) })
}

// RefusingEmptiedSettings is like RefusingEmptied, but only for files that had settings. Whoever asks for a reload after
// emptying a service file means it.
func (f *Files) RefusingEmptiedSettings(running *Files) *Files {
	before := running.byPath()
	return f.refusingEmptied(func(file configFile) bool { return outlineOf(file.path, before[file.path].text).hasSettings() })
}

// warnEmptied names the empty files, except those that the agent is known to have accepted without content.
func (b *builder) warnEmptied(files *Files) {
	for _, f := range files.list {
		dataDir := b.dataDirFor(f.path)
		isDraft := dataDir == "" && slices.Contains(files.paths, f.path) // a single file of no known agent
		if f.isEmpty() && !isDraft && mayHaveHadContent(absolute(f.path), dataDir) {
			b.warn(f.path + ": is empty. An agent that has run with its content takes that for a mistake: " +
				"restore it, delete it, or write {}")
		}
	}
}

func mayHaveHadContent(path, dataDir string) bool {
	record, _ := readAccepted(dataDir, &Files{}) // without a record, every file may
	all := slices.Concat(record.Settings, record.Definitions)

	_, had := versionsOf(all)[path]
	knowsDirectory := slices.ContainsFunc(all, func(a acceptedFile) bool { return filepath.Dir(a.Path) == filepath.Dir(path) })
	return had || !knowsDirectory
}
