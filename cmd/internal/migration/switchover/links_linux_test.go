package switchover

import (
	"errors"
	"os"
	"strings"
	"testing"

	"muster/cmd/internal/config"
)

const otherUser = 54321

// openHost returns a host whose directories other users may enter, which those of t.TempDir may not.
func openHost(t *testing.T) *fakeHost {
	root, err := os.MkdirTemp("/tmp", "muster-test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })

	h := &fakeHost{t: t, root: root}
	h.write("/home/own.hcl", `service { name = "own" }`)
	h.write("/private/services/secret.hcl", `service { name = "secret" }`)
	h.must(errors.Join(os.Chmod(root, 0o755), os.Chmod(h.path("/private"), 0o700), os.Chmod(h.path("/home/own.hcl"), 0o644)))
	if err := os.Chown(h.path("/home"), otherUser, otherUser); err != nil {
		t.Skip("needs root:", err)
	}
	return h
}

func TestALinkOfConsulsUserShowsNoFileOfRoot(t *testing.T) {
	h := openHost(t)
	h.addProcess(consulUnit)
	h.setUser(consulUnit, otherUser, otherUser)
	consul := &agent{process: h.path("/proc/" + consulUnit), args: []string{"-config-dir", h.path("/home")}}

	var err error
	consul.user, err = config.UserOfProcess(consul.process)
	h.must(err)
	s := &Switch{Root: h.root}
	if files, err := s.serviceFiles(consul); err != nil || len(files) != 1 {
		t.Fatalf("got %d files and %v, want Consul's own file", len(files), err)
	}

	h.must(os.Symlink(h.path("/private/services/secret.hcl"), h.path("/home/planted.hcl")))
	if files, err := s.serviceFiles(consul); !errors.Is(err, os.ErrPermission) {
		t.Errorf("got %d files and %v, want that the link is refused", len(files), err)
	}

	h.must(os.Symlink(h.path("/private"), h.path("/home/data")))
	planted := &host{consul: consul, muster: consul, settings: consulSettings{DataDir: h.path("/home/data")}}
	if err := planted.copyData(h.path("/copy")); !errors.Is(err, os.ErrPermission) {
		t.Errorf("got %v, want that a link in place of the data directory is refused", err)
	}
}

func TestALinkOfMustersUserDeletesNoFileOfRoot(t *testing.T) {
	h := openHost(t)
	h.write("/var/lib/.keep", "")
	h.must(errors.Join(os.Chmod(h.path("/var"), 0o755), os.Chmod(h.path("/var/lib"), 0o755)))
	h.must(os.Rename(h.path("/home"), h.path(config.PackageDataDir)))
	h.must(os.Symlink(h.path("/private"), h.path(config.PackageDataDir+"/local")))

	err := (&Switch{Root: h.root}).dropAdopted(&record{})

	if !errors.Is(err, os.ErrPermission) || !strings.Contains(h.read("/private/services/secret.hcl"), "secret") {
		t.Errorf("got %v, want that root's file stays", err)
	}
}
