package hostdns

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"muster/catalog/pkg/atomicfile"
)

// Every file that muster writes starts with this header. It shows that the file is muster's, and the checksum shows
// that nobody has edited it.
const (
	headerLine = "# Written by \"muster resolver apply\"; \"muster resolver undo\" removes it.\n"
	headerSum  = "# sha256 of the lines below: "
)

func withHeader(body string) string {
	sum := sha256.Sum256([]byte(body))
	return headerLine + headerSum + hex.EncodeToString(sum[:]) + "\n" + body
}

// fileText returns the full content of a file. In the trust anchor file, comments start with a semicolon.
func fileText(path, body string) string {
	if path == daemonJSON {
		return body
	}

	text := withHeader(body)
	if path == anchorsPath {
		text = strings.Replace(text, "#", ";", 2)
	}
	return text
}

// bodyOf strips the header. ours reports whether there was one.
func bodyOf(text string) (body string, ours bool) {
	rest, ours := strings.CutPrefix(text, headerLine)
	if !ours {
		rest, ours = strings.CutPrefix(text, ";"+headerLine[1:])
	}
	if !ours {
		return "", false
	}
	_, body, _ = strings.Cut(rest, "\n")
	return body, true
}

// Action is what a plan does with a file.
type Action string

// The actions. Refuse is for a file that muster did not write, or that was edited since.
const (
	Write   Action = "write"
	Replace Action = "replace"
	Keep    Action = "keep"
	Remove  Action = "remove"
	Refuse  Action = "refuse"
)

// File is a file of muster's in the configuration of a resolver.
type File struct {
	Path   string
	Action Action
	Why    string `json:",omitempty"` // the reason for Refuse
	Text   string `json:",omitempty"` // the full content to write
}

// fileState describes what exists at a file's path.
type fileState struct {
	exists  bool
	text    string
	refusal string // why muster must not touch it; empty if it may
}

// inspect returns the state of a path. A symbolic link never counts as muster's file.
func (h *Host) inspect(path string) (fileState, error) {
	info, err := os.Lstat(h.path(path))
	if errors.Is(err, fs.ErrNotExist) {
		return fileState{}, nil
	}
	if err != nil {
		return fileState{}, err
	}
	if !info.Mode().IsRegular() {
		return fileState{exists: true, refusal: "it is not a regular file"}, nil
	}
	data, err := os.ReadFile(h.path(path))
	if err != nil {
		return fileState{}, err
	}
	f := fileState{exists: true, text: string(data)}
	signed := f.text
	if path == daemonJSON {
		signed = h.text(daemonJSONCopy)
	}

	if body, ours := bodyOf(signed); !ours {
		f.refusal = "muster did not write it"
	} else if fileText(path, body) != f.text {
		f.refusal = "it was changed since muster wrote it"
	}
	return f, nil
}

// planFile decides which action gives a file the wanted body.
func (h *Host) planFile(path, body string) (File, error) {
	f := File{Path: path, Action: Write, Text: fileText(path, body)}
	now, err := h.inspect(path)
	switch {
	case err != nil:
		return f, err
	case now.refusal != "":
		f.Action, f.Why = Refuse, now.refusal
	case now.text == f.Text:
		f.Action = Keep
	case now.exists:
		f.Action = Replace
	}
	return f, nil
}

// put writes a world-readable file, because resolvers rarely run as root. It returns a function that rolls the write
// back.
func (h *Host) put(f File) (rollBack func() error, err error) {
	now, err := h.inspect(f.Path)
	if err != nil {
		return nil, err
	}
	if now.refusal != "" {
		return nil, &RefusedError{fmt.Sprintf("%s is not changed: %s", f.Path, now.refusal)}
	}
	dir := filepath.Dir(h.path(f.Path))
	if err := h.checkInsideRoot(dir); err != nil {
		return nil, err
	}
	if err := makeDirs(dir); err != nil {
		return nil, err
	}
	if err := atomicfile.Publish(h.path(f.Path), []byte(f.Text)); err != nil {
		return nil, err
	}
	return h.restore(f.Path, now), nil
}

// makeDirs creates a directory and its missing parents with mode 0755, whatever the umask, so that the resolver can
// enter them. It leaves existing directories unchanged.
func makeDirs(dir string) error {
	var missing []string
	for d := dir; d != filepath.Dir(d); d = filepath.Dir(d) {
		if _, err := os.Stat(d); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, d)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, d := range missing {
		if err := os.Chmod(d, 0o755); err != nil {
			return err
		}
	}
	return nil
}

// remove deletes a file of muster's. It returns a function that rolls the deletion back.
func (h *Host) remove(path string) (rollBack func() error, err error) {
	now, err := h.inspect(path)
	if err != nil {
		return nil, err
	}
	if now.refusal != "" {
		return nil, &RefusedError{fmt.Sprintf("%s is not changed: %s", path, now.refusal)}
	}
	if err := h.checkInsideRoot(filepath.Dir(h.path(path))); err != nil {
		return nil, err
	}
	if err := atomicfile.Remove(h.path(path)); err != nil {
		return nil, err
	}
	return h.restore(path, now), nil
}

// restore returns a function that puts a file back into its previous state.
func (h *Host) restore(path string, was fileState) func() error {
	return func() error {
		if was.exists {
			return atomicfile.Publish(h.path(path), []byte(was.text))
		}
		return atomicfile.Remove(h.path(path))
	}
}

// checkInsideRoot fails if a symbolic link leads dir out of the host's root. If dir does not exist, it checks the
// parent.
func (h *Host) checkInsideRoot(dir string) error {
	if h.Root == "" {
		return nil
	}
	root, err := filepath.EvalSymlinks(h.Root)
	if err != nil {
		return err
	}
	real, err := filepath.EvalSymlinks(dir)
	if errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		return h.checkInsideRoot(filepath.Dir(dir))
	}
	if err != nil {
		return err
	}
	rel, err := filepath.Rel(root, real)
	if err != nil || !filepath.IsLocal(rel) {
		return fmt.Errorf("%s leads out of %s", dir, h.Root)
	}
	return nil
}
