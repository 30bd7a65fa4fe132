package snapshot

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/archive"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/cmd/muster/console/consoletest"
)

var program = consoletest.Program(Command)

// snapshotOf returns the snapshot of a state with one node, two instances and the given keys.
func snapshotOf(t *testing.T, keys ...string) string {
	t.Helper()
	state := state.New()
	commands := []command.Command{
		&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "a", Name: "web"}},
		&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "b", Name: "web"}},
	}
	for _, key := range keys {
		commands = append(commands, &command.SetKey{Key: []byte(key), Value: []byte("value")})
	}
	for i, c := range commands {
		if _, err := state.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
	}
	var b bytes.Buffer
	about := archive.About{Term: 2, Created: time.Date(2026, 11, 23, 9, 30, 0, 0, time.UTC), Datacenter: "dc1", Node: "n1", Build: "1.2.3"}
	if _, err := archive.Write(&b, state.Snapshot(), about); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestSnapshotSave(t *testing.T) {
	t.Chdir(t.TempDir())
	old, fresh := snapshotOf(t), snapshotOf(t, "k")
	if err := os.WriteFile("old", []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		consoletest.Example
		file, want string // what the file holds afterwards
	}{
		{consoletest.Example{Args: "snapshot save new", Responses: map[string]string{"GET /v1/snapshot": "200 " + fresh}, Requests: "GET /v1/snapshot",
			Stdout: "Saved and verified snapshot to index 3\n"}, "new", fresh},
		{consoletest.Example{Args: "snapshot save -stale -datacenter dc2 old", Responses: map[string]string{"GET /v1/snapshot?dc=dc2&stale=": "200 " + fresh},
			Requests: "GET /v1/snapshot?dc=dc2&stale=", Stdout: "Saved and verified snapshot to index 3\n"}, "old", fresh},
		{consoletest.Example{Args: "snapshot save old", Responses: map[string]string{"GET /v1/snapshot": "503 no leader"}, Requests: "GET /v1/snapshot",
			Code: 1, Stderr: "Error: the agent answered 503: no leader\n"}, "old", fresh},
		{consoletest.Example{Args: "snapshot save old", Responses: map[string]string{"GET /v1/snapshot": "200 " + old[:len(old)-1]}, Requests: "GET /v1/snapshot",
			Code: 1, Stderr: "unexpected EOF"}, "old", fresh},
		{consoletest.Example{Args: "snapshot save none", Responses: map[string]string{"GET /v1/snapshot": "200 <html>"}, Requests: "GET /v1/snapshot",
			Code: 1, Stderr: "this is not a snapshot"}, "none", ""},
		{consoletest.Example{Args: "snapshot save no/such/directory", Responses: map[string]string{"GET /v1/snapshot": "200 " + fresh}, Requests: "GET /v1/snapshot",
			Code: 1, Stderr: "no such file or directory"}, "no", ""},
		{consoletest.Example{Args: "snapshot save", Code: 2, Stderr: "FILE is missing"}, "none", ""},
	} {
		tc.Check(t, program)
		if got, _ := os.ReadFile(tc.file); string(got) != tc.want {
			t.Errorf("%s: %s holds something else", tc.Args, tc.file)
		}
	}
	if left, err := os.ReadDir("."); err != nil || len(left) != 2 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// save warns if the file held a newer snapshot, and if the saved state is old.
func TestSnapshotSaveWarnings(t *testing.T) {
	t.Chdir(t.TempDir())
	old, fresh := snapshotOf(t), snapshotOf(t, "k")
	if err := os.WriteFile("file", []byte(fresh), 0o600); err != nil {
		t.Fatal(err)
	}
	consoletest.Example{Args: "snapshot save file", Responses: map[string]string{"GET /v1/snapshot": "200 " + old}, Requests: "GET /v1/snapshot",
		Stdout: "Saved and verified snapshot to index 2\n",
		Stderr: "Warning: file held a snapshot to index 3, which has more than this one: it is kept as file.20261123T093000Z\n"}.Check(t, program)
	if kept, err := os.ReadFile("file.20261123T093000Z"); err != nil || string(kept) != fresh {
		t.Errorf("the better snapshot is lost: %v", err)
	}
	var b bytes.Buffer
	now := time.Now()
	about := archive.About{Node: "n1", Created: now, Current: now.Add(-time.Hour)}
	if _, err := archive.Write(&b, state.New().Snapshot(), about); err != nil {
		t.Fatal(err)
	}
	consoletest.Example{Args: "snapshot save -stale stale", Responses: map[string]string{"GET /v1/snapshot?stale=": "200 " + b.String()}, Requests: "GET /v1/snapshot?stale=",
		Stdout: "Saved and verified snapshot to index 0\n",
		Stderr: "Warning: n1 has had no contact with a leader for 1h0m0s: what was written since then is missing\n"}.Check(t, program)
}

func TestSnapshotRestore(t *testing.T) {
	t.Chdir(t.TempDir())
	good := snapshotOf(t, "k")
	for name, text := range map[string]string{"good": good, "cut": good[:len(good)-1], "foreign": "PK\x03\x04", "empty": ""} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir("folder", 0o700); err != nil {
		t.Fatal(err)
	}
	asks := "PUT /v1/snapshot <- " + good
	for _, e := range []consoletest.Example{
		{Args: "snapshot restore good", Responses: map[string]string{"PUT /v1/snapshot": "200 "}, Requests: asks, Stdout: "Restored snapshot\n",
			Stderr: "It has 1 key and 2 services\n"},
		{Args: "snapshot restore good", Responses: map[string]string{"PUT /v1/snapshot": "200 it is of another datacenter"}, Requests: asks, Stdout: "Restored snapshot\n",
			Stderr: "Warning: it is of another datacenter\n"},
		{Args: "snapshot restore good", Responses: map[string]string{"PUT /v1/snapshot": "503 no leader"}, Requests: asks, Code: 1, Stderr: "Error: the agent answered 503: no leader\n"},
		// An invalid file is not sent to the agent.
		{Args: "snapshot restore cut", Code: 1, Stderr: "Error: cut: read snapshot: "},
		{Args: "snapshot restore foreign", Code: 1, Stderr: "this is not a snapshot"},
		{Args: "snapshot restore empty", Code: 1, Stderr: "this is not a snapshot"},
		{Args: "snapshot restore folder", Code: 1, Stderr: "folder is not a plain file"},
		{Args: "snapshot restore none", Code: 1, Stderr: "open none: no such file"},
		{Args: "snapshot restore", Code: 2, Stderr: "FILE is missing"},
		{Args: "snapshot restore good good", Code: 2, Stderr: `unexpected argument "good" after FILE`},
		{Args: "snapshot verify good", Stdout: "Verified snapshot to index 3 (nodes 1, services 2, checks 0, keys 1)\n"},
		{Args: "snapshot verify cut", Code: 1, Stderr: "Error: cut: read snapshot: "},
		{Args: "snapshot verify none", Code: 1, Stderr: "open none: no such file"},
		{Args: "snapshot", Code: 2, Stderr: "a command is missing"},
	} {
		e.Check(t, program)
	}
}

func TestSnapshotInspect(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("a.snap", []byte(snapshotOf(t, "web/a/1", "web/a/2", "web/b", "/x", "top", "\xff\x1b[31m/y")), 0o600); err != nil {
		t.Fatal(err)
	}
	sizes := regexp.MustCompile(`[\d.]+ (B|KiB)`)
	stdout, stderr, code := consoletest.Run(t, program, "", nil, consoletest.SplitArgs("snapshot inspect -kvdetails -kvdepth 1 a.snap")...)
	got := strings.TrimSpace(regexp.MustCompile(` +`).ReplaceAllString(sizes.ReplaceAllString(stdout, "~"), " "))
	got = regexp.MustCompile(`indexes \d+ ~\n`).ReplaceAllString(got, "") // internal bookkeeping rows
	want := `ID 2-8-1795426200000
Size ~
File ~
Index 8
Term 2
Version 1
Created 2026-11-23T09:30:00Z
Datacenter dc1
Node n1
Build 1.2.3
Level 0

Type Count Size
---- ---- ----
keys 6 ~
services 2 ~
nodes 1 ~
---- ---- ----
Total ~

Key Count Size
---- ---- ----
web 3 ~
� [31m 1 ~
 1 ~
top 1 ~
---- ---- ----
Total ~`
	if code != 0 || stderr != "" || got != want {
		t.Errorf("exit code %d, stderr %q, printed\n%s\nwant\n%s", code, stderr, got, want)
	}

	stdout, stderr, code = consoletest.Run(t, program, "", nil, consoletest.SplitArgs("snapshot inspect -format json -kvdetails -kvfilter web/ a.snap")...)
	var found inspection
	if err := json.Unmarshal([]byte(stdout), &found); err != nil || code != 0 || stderr != "" {
		t.Fatalf("%v, exit code %d, stderr %q", err, code, stderr)
	}
	if m := found.Meta; m.Index != 8 || m.Term != 2 || m.Version != 1 || m.Size <= found.TotalSize || found.TotalSize <= found.TotalSizeKV {
		t.Errorf("%+v", found)
	}
	var kv []string
	var total int64
	for _, rows := range found.StatsKV {
		kv = append(kv, fmt.Sprintf("%s %d", rows.Name, rows.Count))
		total += rows.Size
	}
	if got := strings.Join(kv, ", "); got != "web/a 2, web/b 1" || total != found.TotalSizeKV {
		t.Errorf("keys %s, in all %d", got, total)
	}
	for _, e := range []consoletest.Example{
		{Args: "snapshot inspect -kvdepth 3 a.snap", Code: 2, Stderr: "-kvdepth needs -kvdetails"},
		{Args: "snapshot inspect -kvfilter web a.snap", Code: 2, Stderr: "-kvfilter needs -kvdetails"},
		{Args: "snapshot inspect -kvdetails -kvdepth 0 a.snap", Code: 2, Stderr: "-kvdepth 0 is less than 1"},
		{Args: "snapshot inspect", Code: 2, Stderr: "FILE is missing"},
		{Args: "snapshot inspect none", Code: 1, Stderr: "open none: no such file"},
	} {
		e.Check(t, program)
	}
}

// A broken stream leaves no file, not even a partial one.
func TestSnapshotSaveBrokenStream(t *testing.T) {
	t.Chdir(t.TempDir())
	good := snapshotOf(t, "k")
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, good[:len(good)/2])
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}))
	defer srv.Close()
	stdout, stderr, code := consoletest.Run(t, program, "", nil, "snapshot", "save", "-http-addr", srv.URL, "a.snap")
	if left, err := os.ReadDir("."); code != 1 || stdout != "" || !strings.Contains(stderr, "unexpected EOF") || err != nil || len(left) != 0 {
		t.Errorf("exit code %d, stdout %q, stderr %q, left behind: %v, %v", code, stdout, stderr, left, err)
	}
}

func TestSnapshotWithoutAnAgent(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("a.snap", []byte(snapshotOf(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(http.NotFoundHandler())
	srv.Close()
	for _, args := range []string{"snapshot save b.snap", "snapshot restore a.snap"} {
		stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": srv.URL}, consoletest.SplitArgs(args)...)
		if code != 1 || stdout != "" || !strings.HasPrefix(stderr, "Error: cannot reach an agent at ") {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q", args, code, stdout, stderr)
		}
	}
}

func TestSnapshotThroughStandardStreams(t *testing.T) {
	good := snapshotOf(t, "k")
	cut := good[:len(good)-1]

	for _, e := range []consoletest.Example{
		{
			Args: "snapshot save -", Responses: map[string]string{"GET /v1/snapshot": "200 " + good}, Requests: "GET /v1/snapshot",
			Stdout: good, Stderr: "Saved and verified snapshot to index 3",
		},
		{
			Args: "snapshot save -", Responses: map[string]string{"GET /v1/snapshot": "200 " + cut}, Requests: "GET /v1/snapshot",
			Code: 1, Stdout: cut, Stderr: "no usable snapshot",
		},
		{
			Args: "snapshot restore -", Stdin: good, Responses: map[string]string{"PUT /v1/snapshot": "200 "},
			Requests: "PUT /v1/snapshot <- " + good, Stdout: "Restored snapshot\n", Stderr: "It has 1 key",
		},
		{Args: "snapshot restore -", Stdin: cut, Code: 1, Stderr: "standard input: "},
	} {
		e.Check(t, program)
	}
}
