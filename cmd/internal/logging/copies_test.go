package logging

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogFile(t *testing.T) {
	for configured, want := range map[string]string{"new/": "new/consul.log", "": "consul.log", "a.txt": "a.txt", "a": "a.log"} {
		dir := t.TempDir()
		c, warnings := OpenCopies(CopyConfig{File: dir + "/" + configured}, false, "")
		log := New(io.Discard, Options{Colour: true, Journal: true, Copies: c})
		log.With("component", "dns").Info("asked", "url", "/v1/kv?token=secret")
		log.Debug("hidden")
		c.Close(errors.New("the port is taken"))
		<-c.outputs[0].done // however busy the disk is
		data, err := os.ReadFile(filepath.Join(dir, want))
		text := string(data)
		if err != nil || len(warnings) > 0 || strings.Count(text, "\n") != 2 || !strings.Contains(text, "INF asked component=dns") ||
			!strings.Contains(text, "the port is taken") || strings.Contains(text, "secret") || strings.HasPrefix(text, "<") {
			t.Errorf("%q: %v, %q\n%s", configured, err, warnings, text)
		}
	}
}

func TestLogFileRotates(t *testing.T) {
	dir := t.TempDir()
	c, _ := OpenCopies(CopyConfig{File: dir, RotateBytes: 1000}, false, "")
	log := New(io.Discard, Options{Copies: c})
	for range 3 {
		log.Info(strings.Repeat("x", 600<<10))
	}
	c.outputs[0].Close()
	<-c.outputs[0].done // however busy the disk is
	c.Close(nil)
	if files, _ := os.ReadDir(dir); len(files) != 3 {
		t.Errorf("files: %v, want one for each line", files)
	}
}

func TestOutputThatFailsIsAWarning(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c, warnings := OpenCopies(CopyConfig{File: file + "/a.log", Syslog: true, SyslogFacility: "nowhere"}, false, "")
	defer c.Close(nil)
	if len(c.Problems()) != 2 || len(warnings) != 2 || !strings.HasPrefix(warnings[0], "log_file: ") || !strings.HasPrefix(warnings[1], "enable_syslog: ") {
		t.Errorf("problems %q, warnings %q", c.Problems(), warnings)
	}
}

func TestLateOutputGetsEarlierLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "logs")
		if err := os.WriteFile(dir, nil, 0o600); err != nil { // a file is in the way
			t.Fatal(err)
		}
		c, _ := OpenCopies(CopyConfig{File: dir + "/a.log"}, false, "")
		defer c.Close(nil)
		New(io.Discard, Options{Copies: c}).Info("early")
		time.Sleep(time.Minute)
		synctest.Wait()
		if c.Problems()["log_file"] == "" {
			t.Error("no problem is reported")
		}
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
		time.Sleep(reopenInterval)
		synctest.Wait()
		if text, err := os.ReadFile(dir + "/a.log"); !strings.Contains(string(text), "early") || len(c.Problems()) > 0 {
			t.Errorf("the file has %q, %v; problems %q", text, err, c.Problems())
		}
	})
}

func TestLogFileFollowsLogrotate(t *testing.T) {
	for name, rotate := range map[string]func(path string) error{
		"copytruncate": func(path string) error { return os.Truncate(path, 0) },
		"nocreate":     func(path string) error { return os.Rename(path, path+".1") },
		"create": func(path string) error {
			return errors.Join(os.Rename(path, path+".1"), os.WriteFile(path, nil, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "a.log")
			r := newReopener(func() (io.WriteCloser, error) { return openFile(CopyConfig{File: path}) })
			defer r.close()
			for _, line := range []string{"first\n", "second\n", "third\n"} {
				if _, err := io.WriteString(r, line); err != nil {
					t.Fatal(err)
				}
				if text, err := os.ReadFile(path); string(text) != line {
					t.Errorf("the file has %q, %v; want %q", text, err, line)
				}
				if err := rotate(path); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
