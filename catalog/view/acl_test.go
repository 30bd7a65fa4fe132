package view

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// TestFollowACL: an agent that is upgraded has a copy without ACLs. It gets them with all other rows, once, and then each change at once.
// Its file has no secrets.
func TestFollowACL(t *testing.T) {
	const secret = "5ec4e700-0000-4000-8000-000000000001"
	token := func(id string) *command.ChangeACL {
		return &command.ChangeACL{Change: acl.InitialToken(secret+id, acl.Fresh{ID: "10000000-0000-4000-8000-00000000000" + id, Now: time.Now()})}
	}
	file := filepath.Join(t.TempDir(), "catalog")
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, 3))
		add(t, a.state, &command.SetLevel{Level: 2}, token("1"))
		older, c, stop := following(t, Config{File: file}, a)
		synctest.Wait()
		if older.State().Snapshot().ACLIndex() != 0 || older.State().Applied() != 5 {
			t.Errorf("an older version at %d gets ACLs", older.State().Applied())
		}
		add(t, a.state, token("2"))
		time.Sleep(time.Second)
		if got := c.requests(); !slices.Equal(got, []string{"a 0"}) || older.State().Applied() != 6 {
			t.Errorf("an older version stumbles: it asks for %q", got)
		}
		stop()

		a.set(func(s *server) { s.level = catalog.Level })
		v, c, stop := following(t, Config{File: file}, a)
		time.Sleep(time.Second)
		if got := c.requests(); !slices.Equal(got, []string{"a 6", "a 0"}) {
			t.Errorf("after the upgrade the agent asks for %q", got)
		}
		sameRows(t, v.State(), a.state)
		add(t, a.state, token("3"))
		synctest.Wait()
		if _, has := v.State().Snapshot().ACL().Token("10000000-0000-4000-8000-000000000003"); !has {
			t.Error("a new token did not come at once")
		}
		stop()
		if saved, err := os.ReadFile(file); err != nil || bytes.Contains(saved, []byte("5ec4e700")) || !bytes.Contains(saved, []byte("SecretHash")) {
			t.Errorf("the file has a secret or no token, %v", err)
		}

		v, c, _ = following(t, Config{File: file}, a)
		time.Sleep(time.Second)
		if got := c.requests(); !slices.Equal(got, []string{"a 7"}) {
			t.Errorf("after a restart the agent asks for %q", got)
		}
		sameRows(t, v.State(), a.state)
	})
}
