package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/config"
	"muster/contrib/testkit/testsize"
	"muster/contrib/testkit/testwait"
)

// Everything that a server and a client write is private, even in a world-readable or world-writable data directory.
func TestDataDirIsPrivate(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		const warning = "data directory can be written to by others"
		dirs := map[string]os.FileMode{"s1": 0o755, "c1": 0o777}
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		for _, name := range []string{"s1", "c1"} {
			dir := t.TempDir()
			if err := os.Chmod(dir, dirs[name]); err != nil { // regardless of the umask
				t.Fatal(err)
			}
			c.start(setup{name: name, client: name == "c1", expect: 1, dataDir: dir, tweak: func(cfg *config.Config) {
				cfg.Gossip.Key, cfg.RaftSnapshotThreshold = make([]byte, 32), 8
			}})
		}
		c.awaitStable()
		c.writeKeys("k", 20)
		for name, a := range c.by {
			a.want("PUT", "/v1/agent/service/register", `{"Name":"`+name+`","Check":{"TTL":"10s"}}`, 200, "")
			if warned := strings.Contains(a.log.String(), warning); warned != (name == "c1") {
				t.Errorf("%s: warned %t", name, warned)
			}
		}
		for name, a := range c.by {
			if err := a.Close(); err != nil {
				t.Error(err)
			}
			seen := privateBelow(t, a.dataDir, dirs[name])
			t.Logf("%s: %s", name, strings.Join(seen, " "))
			for _, part := range map[string][]string{
				"s1": {"node-id", "raft/wal/", "gossip/keyring.json", "gossip-wan/", "local/"}, "c1": {"node-id", "view/dc1", "gossip/keyring.json", "local/"},
			}[name] {
				if !strings.Contains(strings.Join(seen, " "), part) {
					t.Errorf("%s wrote no %s", name, part)
				}
			}
		}
	})
}

// privateBelow checks the modes of a directory and its contents, and returns the paths in it.
func privateBelow(t testing.TB, dir string, mode os.FileMode) (seen []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		want := os.FileMode(0o600)
		if path == dir {
			want = mode
		} else if seen = append(seen, strings.TrimPrefix(path, dir+"/")); entry.IsDir() {
			want = 0o700
		}
		if got := info.Mode().Perm(); got != want {
			t.Errorf("%s has mode %04o, want %04o", path, got, want)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	return seen
}

// A server whose data directory was written by a release without node-id.copy finds its id in the raft log.
func TestNodeIDFromRaft(t *testing.T) {
	s := setup{dataDir: t.TempDir()}
	a := s.start(t)
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	other := "0"
	if a.node.ID[0] == '0' {
		other = "1"
	}
	for what, text := range map[string]string{"one digit changed": other + a.node.ID[1:], "zeroed": strings.Repeat("\x00", 37), "missing": ""} {
		dir := copyDir(t, s.dataDir)
		path := filepath.Join(dir, "node-id")
		err := errors.Join(os.Remove(filepath.Join(dir, "node-id.copy")), os.WriteFile(path, []byte(text), 0o600))
		if text == "" {
			err = errors.Join(err, os.Remove(path))
		}
		if err != nil {
			t.Fatal(err)
		}
		if again := (setup{dataDir: dir}).start(t); again.node.ID != a.node.ID {
			t.Errorf("%s: id %s, want %s", what, again.node.ID, a.node.ID)
		}
	}
}

// How an agent reacts to a damaged file.
const (
	renamed = "renamed" // it continues without the file, renames it, and logs that
	left    = "left"    // it continues without the file, leaves it in place, and logs that
	unseen  = "unseen"  // it continues and logs nothing: the file is not needed, or is recreated
	stops   = "stops"   // it does not start; the error names the file and the remedy
)

type keptFile struct {
	pattern string
	late    bool              // the file is read some time after the start
	want    map[string]string // by kind of damage, where it differs from usual
}

// keptFiles lists every file that an agent writes to its data directory, with its reaction to damage. A new file needs
// a row here. It needs one in reference/files.md too, unless the agent repairs it by itself.
var keptFiles = []keptFile{
	{pattern: "node-id", want: map[string]string{"locked": stops}},
	{pattern: "node-id.copy"},
	{pattern: "local/services/*.json"},
	{pattern: "local/checks/*.json"},
	{pattern: "local/boot", late: true},
	{pattern: "removals", late: true},
	{pattern: "events"},
	// The start writes it anew.
	{pattern: "accepted-config", want: map[string]string{"cut": unseen, "emptied": unseen, "zeroed": unseen, "one bit flipped": unseen, "a directory": unseen, "locked": unseen}},
	{pattern: "gossip/members.json"},
	{pattern: "gossip/keyring.json", want: map[string]string{"locked": stops}},
	{pattern: "gossip-wan/members.json"},
	{pattern: "gossip-wan/keyring.json", want: map[string]string{"locked": stops}},
	{pattern: "acl-mode"},
	{pattern: "view/dc1"},
	{pattern: "view/dc1.seen"},
	{pattern: "view/dc2", late: true},
	{pattern: "view/dc2.seen", late: true},
	{pattern: "watches/*", late: true},
	// The content only tells operators which process holds the lock.
	{pattern: "raft/lock", want: map[string]string{"cut": unseen, "emptied": unseen, "zeroed": unseen, "one bit flipped": unseen, "a directory": stops, "locked": stops}},
	// The start does not read backups; see TestKeeperReplacesDamagedBackups.
	{pattern: "snapshots/muster-*.snap", want: map[string]string{"cut": unseen, "emptied": unseen, "zeroed": unseen, "one bit flipped": unseen, "a directory": unseen, "locked": unseen}},
}

// testedElsewhere are files whose damage is tested in their own packages: consensus, consensus/disk, consensus/leader, catalog/pkg/restartstate, catalog/timeline and dns.
var testedElsewhere = []string{"kept-level.*", "raft/arrival", "raft/committed", "raft/wal/*", "raft/snapshots/*/*", "raft/snapshots/spare", "local/journal-*", "history/events.v1", "signatures"}

// usual is the default reaction to each kind of damage.
var usual = map[string]string{
	"cut": renamed, "emptied": renamed, "zeroed": renamed, "one bit flipped": renamed, "a directory": renamed, "missing": unseen, "locked": left,
}

// damages are the ways in which disks, crashes and operators damage a file.
var damages = map[string]func(path string) error{
	"cut":     func(path string) error { return rewrite(path, func(b []byte) []byte { return b[:len(b)/2] }) },
	"emptied": func(path string) error { return os.Truncate(path, 0) },
	"zeroed":  func(path string) error { return rewrite(path, func(b []byte) []byte { return make([]byte, len(b)) }) },
	"one bit flipped": func(path string) error {
		return rewrite(path, func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
	},
	"missing": os.Remove,
	"a directory": func(path string) error {
		return errors.Join(os.Remove(path), os.MkdirAll(filepath.Join(path, "something"), 0o700))
	},
	"locked": func(path string) error { return os.Chmod(path, 0) },
}

func rewrite(path string, change func([]byte) []byte) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, change(data), 0o600)
}

// A server and a client start on data directories with one damaged file.
func TestDamagedFiles(t *testing.T) {
	if testing.Short() {
		t.Skip("CPU-bound")
	}
	seen := map[string]bool{}
	for _, role := range writtenDirs(t) {
		ids := map[string]bool{}
		for _, file := range filesBelow(t, role.dataDir) {
			row := slices.IndexFunc(keptFiles, func(k keptFile) bool { return matches(k.pattern, file) })
			if slices.ContainsFunc(testedElsewhere, func(p string) bool { return matches(p, file) }) && row < 0 {
				continue
			}
			if row < 0 {
				t.Errorf("%s: %s has no row in keptFiles: what happens when it is damaged?", role.name, file)
				continue
			}
			k := keptFiles[row]
			seen[k.pattern] = true
			if ids[k.pattern] {
				continue // one of each kind is enough
			}
			ids[k.pattern] = true
			for damage, harm := range damages {
				want := usual[damage]
				if w := k.want[damage]; w != "" {
					want = w
				}
				if damage == "locked" && k.late {
					continue // only the start can be made to run as another user
				}
				t.Run(fmt.Sprintf("%s/%s/%s", role.name, strings.ReplaceAll(file, "/", "_"), damage), func(t *testing.T) {
					if damage != "one bit flipped" && damage != "locked" {
						testsize.FullOnly(t)
					}
					t.Parallel()
					s := role.setup
					s.dataDir = copyDir(t, role.dataDir)
					path := filepath.Join(s.dataDir, file)
					if err := harm(path); err != nil {
						t.Fatal(err)
					}
					a, err := s.makeAsOwner(t)
					if want == stops {
						if err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "user that runs the agent") {
							t.Errorf("it started, or the error does not name the file and the remedy: %v", err)
						}
						return
					}
					if err == nil {
						err = a.Start()
					}
					if err != nil {
						t.Fatal(err)
					}
					got := func() string { return a.reactionTo(path) }
					if k.late && want != unseen {
						testwait.Equal(t, "what it made of it", want, got)
					} else if got() != want {
						t.Errorf("the agent made of it: %s, want %s", got(), want)
					}
					if others := len(a.store.Instances()) + len(a.store.Checks()); others < 4 {
						t.Errorf("only %d registrations are left", others)
					}
					if kept := a.node.ID == role.id; kept == (file == "node-id" && damage == "missing" && s.client) {
						t.Errorf("its id is %s, was %s", a.node.ID, role.id)
					}
				})
			}
		}
	}
	for _, k := range keptFiles {
		if !seen[k.pattern] && !strings.HasSuffix(k.pattern, ".seen") { // an agent with unsaved rows at shutdown writes only those
			t.Errorf("no agent wrote %s", k.pattern)
		}
	}
}

// reactionTo returns how the agent reacted to a file.
func (a *testAgent) reactionTo(path string) string {
	_, err := os.Stat(path + atomicfile.DamagedSuffix)
	aside, log := err == nil, a.log.String()
	switch about := strings.Contains(log, "file="+path+" "); {
	case aside && about && strings.Contains(log, "damaged file is not used and was renamed"):
		return renamed
	case !aside && about && strings.Contains(log, "it stays in place"):
		return left
	case !aside && !about:
		return unseen
	}
	return fmt.Sprintf("renamed %v, log %s", aside, log)
}

func matches(pattern, file string) bool {
	ok, err := filepath.Match(pattern, file)
	return ok && err == nil
}

// writtenDir is a stopped agent's setup and node ID.
type writtenDir struct {
	setup
	id string
}

// writtenDirs has a server and a client write every kind of file, and stops them.
func writtenDirs(t *testing.T) (written []writtenDir) {
	t.Helper()
	files := map[string]string{
		"key.json":   fmt.Sprintf(`{"encrypt": %q}`, oldKey),
		"watch.json": `{"enable_local_script_checks": true, "watches": [{"type": "services", "args": ["true"]}]}`,
		"snap.json":  `{"snapshot_agent": {"interval": "1s", "retain": 2}}`,
	}
	dc1 := setup{files: files}.startCluster(t, 1, 1)
	dc2 := setup{files: files, dc: "dc2"}.startCluster(t, 1, 0)
	dc1.joinWAN(dc2)
	for _, a := range dc1.running() {
		for _, name := range []string{"web", "db"} {
			a.want("PUT", "/v1/agent/service/register", `{"Name":"`+name+`-`+a.name+`","Check":{"TTL":"1h"}}`, 200, "")
			a.want("PUT", "/v1/agent/check/register", `{"Name":"`+name+`","TTL":"1h"}`, 200, "")
		}
		a.resolves("of the other datacenter", "s1.node.dc2.consul", "127.0.0.1")
	}
	dc1.by["s1"].mustPut("/v1/event/fire/deploy", "")
	all := []*testAgent{dc1.by["s1"], dc1.by["c1"]}
	testwait.NoError(t, "all files", func() error {
		for _, a := range all {
			for _, k := range keptFiles {
				switch onServer := strings.HasPrefix(k.pattern, "raft") || strings.HasPrefix(k.pattern, "snap") || strings.Contains(k.pattern, "wan"); {
				case strings.HasSuffix(k.pattern, ".seen"), onServer && a.client, (k.pattern == "view/dc1" || k.pattern == "acl-mode") && !a.client:
					continue
				}
				if found, err := filepath.Glob(filepath.Join(a.dataDir, k.pattern)); err != nil || len(found) == 0 {
					return fmt.Errorf("%s has not written %s", a.name, k.pattern)
				}
			}
		}
		return nil
	})
	for _, a := range append(dc2.running(), all...) {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
	}
	for _, a := range all {
		written = append(written, writtenDir{a.setup, a.node.ID})
		written[len(written)-1].join = nil
	}
	return written
}

func filesBelow(t *testing.T, dir string) (out []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			out = append(out, strings.TrimPrefix(path, dir+"/"))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}
