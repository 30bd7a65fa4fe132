package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"muster/catalog/pkg/checkedjson"
	"muster/catalog/pkg/decode"
	"muster/cmd/internal/image"
)

// Tools that own the config directory, such as rsync --delete, remove [EnrolmentFile]. The other files still load, but
// they make a server a client, and turn ACLs and encryption off. So the data directory says whether a host is enrolled,
// and has a copy that stands in for the file.

// Files in the data directory of an enrolled host.
const (
	// EnrolledMark is there once `muster init` or `muster enroll` has finished.
	EnrolledMark = "tls/invitation"
	// EnrolmentCopy holds the path and the text of [EnrolmentFile]; see [EncodeEnrolmentCopy].
	EnrolmentCopy = "tls/enrolment"
)

// enrolmentCopy is the JSON in [EnrolmentCopy], after a line with its checksum.
type enrolmentCopy struct {
	Version int
	Path    string // absolute
	Text    string
}

const enrolmentCopyVersion = 1

// EncodeEnrolmentCopy returns the content of [EnrolmentCopy].
func EncodeEnrolmentCopy(path string, text []byte) ([]byte, error) {
	return checkedjson.Encode(enrolmentCopy{Version: enrolmentCopyVersion, Path: absolute(path), Text: string(text)})
}

func isEnrolled(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, EnrolledMark))
	return dataDir != "" && err == nil
}

// isEnrolment reports whether a file is [EnrolmentFile], right or wrong. One that is gone does not count. Nor does a stub
// without the sections for certificates, such as {"server": true}: it would open the host, and then replace the copy.
func (f configFile) isEnrolment() bool {
	if filepath.Base(f.path) != EnrolmentFile {
		return false
	}
	if f.err != nil {
		return !errors.Is(f.err, fs.ErrNotExist)
	}

	o := outlineOf(f.path, f.text)
	isStub := o.parses && !slices.Contains(o.top, "tls") && !slices.Contains(o.top, "enrolment")
	return !f.isEmpty() && !isStub
}

// saveEnrolment brings the copy up to date. The operator may have edited the file, and 0.3.0 wrote no copy.
func (c *Config) saveEnrolment() error {
	f := c.Origin.enrolment
	if f.path == "" || c.Origin.FormerSettings || !isEnrolled(c.DataDir) {
		return nil
	}

	data, err := EncodeEnrolmentCopy(f.path, f.text)
	if err != nil {
		return err
	}
	return replaceIfChanged(filepath.Join(c.DataDir, EnrolmentCopy), data)
}

// savedEnrolment returns the copy, or else the version among the accepted files.
func savedEnrolment(dataDir string) (configFile, error) {
	var saved enrolmentCopy
	err := checkedjson.Read(filepath.Join(dataDir, EnrolmentCopy), &saved)
	if err == nil && saved.Version != enrolmentCopyVersion {
		err = fmt.Errorf("it has version %d, and this release knows %d", saved.Version, enrolmentCopyVersion)
	}
	if err == nil {
		return configFile{path: saved.Path, text: []byte(saved.Text)}, nil
	}

	record, _ := readAccepted(dataDir, &Files{}) // without it, the error of the copy counts
	known := record.Settings
	if record.Started != nil { // 0.3.0 may have reloaded without the file
		known = slices.Concat(known, *record.Started)
	}

	for _, a := range known {
		if f := (configFile{path: a.Path, text: []byte(a.Text)}); f.isEnrolment() {
			return f, nil
		}
	}
	return configFile{}, err
}

// SavedEnrolment returns the text of [EnrolmentFile] as a data directory remembers it, and the host's token in it. The
// agent's user can write the copy, so it must be the one of this path, and must not lead root to another directory.
func SavedEnrolment(path, dataDir string) (text []byte, token string, err error) {
	saved, err := savedEnrolment(dataDir)
	if err != nil {
		return nil, "", err
	}

	b := newBuilder(LoadOptions{})
	b.decode(saved.path, saved.text)
	if len(b.problems) > 0 {
		return nil, "", b.problems[0]
	}
	if saved.path != path || b.cfg.DataDir != dataDir {
		return nil, "", fmt.Errorf("it is for %q and the data directory %q", saved.path, b.cfg.DataDir)
	}
	return saved.text, string(b.cfg.ACL.Tokens.Agent), nil
}

// isEnrolmentDir reports whether [EnrolmentFile] belongs into a path. Nobody misses it in a draft or a single file.
func isEnrolmentDir(path, dataDir string) bool {
	saved, err := savedEnrolment(dataDir)
	if err != nil {
		return absolute(path) == PackageConfigDir
	}
	return absolute(path) == filepath.Dir(saved.path)
}

// keepingEnrolment returns b, which has decoded the files. If those lack the enrolment of a data directory, it returns a
// builder that has decoded the copy too.
func (b *builder) keepingEnrolment(o LoadOptions, files *Files, dataDir string) *builder {
	if i := slices.IndexFunc(files.list, configFile.isEnrolment); i >= 0 {
		b.enrolment = files.list[i]
		return b
	}
	movedToOtherFiles := b.cfg.Enrolment.Renew
	if o.Dev || o.Enrolling || movedToOtherFiles || !isEnrolled(dataDir) {
		return b
	}

	saved, err := savedEnrolment(dataDir)
	if err != nil {
		message := fmt.Sprintf("is missing on this enrolled host, and its copy %s cannot be read: %s. Restore the file, or "+
			"enroll the host again with `muster invite create -role ROLE -node NAME`. "+
			"To run without its role, ACLs and encryption, delete %s",
			filepath.Join(dataDir, EnrolmentCopy), withoutPath(err), filepath.Join(dataDir, EnrolledMark))
		b.problems = append(b.problems, decode.Problem{File: EnrolmentFile, Message: message})
		return b
	}

	b = builderOf(o, files.including(saved))
	b.enrolment = saved
	b.warn(fmt.Sprintf("%s: is missing or incomplete, so this enrolled host uses the copy in %s instead. "+
		"Run `%smuster enroll -restore`, and make your tools spare the file and the directory tokens",
		saved.path, filepath.Join(dataDir, EnrolmentCopy), image.Sudo(os.Getenv)))
	return b
}

// including returns a reading with a file at the place where it would be read. If no path leads to it, that is the end.
func (f *Files) including(added configFile) *Files {
	rank := func(file configFile) int {
		path := absolute(file.path)
		for i, given := range f.paths {
			if absolute(given) == path || absolute(given) == filepath.Dir(path) {
				return i
			}
		}
		return len(f.paths)
	}

	list := slices.DeleteFunc(slices.Clone(f.list), func(file configFile) bool { return absolute(file.path) == added.path })
	at := slices.IndexFunc(list, func(file configFile) bool {
		return cmp.Or(rank(file)-rank(added), cmp.Compare(absolute(file.path), added.path)) > 0
	})
	if at < 0 {
		at = len(list)
	}
	return f.with(slices.Insert(list, at, added))
}
