package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The pipes that operators pass to an agent. Each function returns the path of one that delivers text once.
var pipeKinds = map[string]func(t *testing.T, text string) string{
	"a named pipe": func(t *testing.T, text string) string {
		path := filepath.Join(t.TempDir(), "secret.json")
		if err := syscall.Mkfifo(path, 0o600); err != nil {
			t.Fatal(err)
		}

		go func() { _ = os.WriteFile(path, []byte(text), 0o600) }() // the test compares the text
		return path
	},
	"the shell's <(...)": func(t *testing.T, text string) string {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Close() })

		finishWriting(t, w, text)
		return fmt.Sprint("/dev/fd/", r.Fd())
	},
}

func finishWriting(t *testing.T, w *os.File, text string) {
	t.Helper()
	if _, err := w.WriteString(text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

// openPipe opens a pipe without waiting for its other end.
func openPipe(t *testing.T, path string, mode int) *os.File {
	t.Helper()
	end, err := os.OpenFile(path, mode|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = end.Close() })
	return end
}

func TestAReloadKeepsTheTextOfAPipeWithoutAWriter(t *testing.T) {
	const first, second = `{"service": {"name": "web"}}`, `{"service": {"name": "api"}}`
	for kind, newPipe := range pipeKinds {
		t.Run(kind, func(t *testing.T) {
			path := newPipe(t, first)
			files := ReadFiles([]string{path})
			reload := func(wantText string, wantWarnings ...string) {
				t.Helper()
				files = files.Afresh()
				got := files.list[0]
				if string(got.text) != wantText || got.err != nil || !got.pipe || !slices.Equal(files.warnings, wantWarnings) {
					t.Fatalf("text %s, error %v, pipe %v, warnings %q", got.text, got.err, got.pipe, files.warnings)
				}
			}
			stays := path + ": is a pipe that nobody writes to, so its last text stays"

			reload(first, stays)

			openPipe(t, path, os.O_RDONLY) // the pipe keeps its buffer while one end is open
			finishWriting(t, openPipe(t, path, os.O_WRONLY), second)
			reload(second)
			reload(second, stays)
		})
	}
}

func TestAReloadDoesNotWaitForANewPipe(t *testing.T) {
	dir := t.TempDir()
	files := ReadFiles([]string{dir})
	if err := syscall.Mkfifo(filepath.Join(dir, "new.json"), 0o600); err != nil {
		t.Fatal(err)
	}

	if err := files.Afresh().list[0].err; err != errNoWriter {
		t.Errorf("got %v", err)
	}
}

func TestAReloadGivesUpOnAWriterThatHangs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret.json")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := openPipe(t, path, os.O_RDWR).WriteString(`{"node_na`); err != nil {
		t.Fatal(err)
	}

	text, err := readPipeAgain(path, time.Millisecond)
	if text != nil || !strings.Contains(fmt.Sprint(err), "has not closed it within 1ms") {
		t.Errorf("text %s, error %v", text, err)
	}
}
