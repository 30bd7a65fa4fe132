package logging

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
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
	if len(c.outputs) > 0 || len(warnings) != 2 || !strings.HasPrefix(warnings[0], "log_file: ") || !strings.HasPrefix(warnings[1], "enable_syslog: ") {
		t.Errorf("%d outputs, warnings %q", len(c.outputs), warnings)
	}
}
