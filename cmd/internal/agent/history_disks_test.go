package agent

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"muster/catalog"
)

// diskFaults affect the data directories of servers.
var diskFaults = []fault{
	{"server back with an old copy of its directory", false, (*adversary).oldCopy},
	{"server back with a damaged log", false, (*adversary).damage},
	{"server with the data of another cluster joins", false, (*adversary).stranger},
}

// oldCopy restarts a server from an earlier copy of its raft directory.
func (v *adversary) oldCopy() bool {
	a := v.follower()
	v.crash(a)
	saved := filepath.Join(v.c.t.TempDir(), "raft")
	if err := os.CopyFS(saved, os.DirFS(filepath.Join(a.dataDir, "raft"))); err != nil {
		v.c.t.Error(err)
	}
	v.reopen(a)
	v.c.settled()
	a = v.c.by[a.name]
	v.pause(1000)
	ahead := a.node.State.Applied()
	v.crash(a)
	dir := filepath.Join(a.dataDir, "raft")
	if err := os.RemoveAll(dir); err != nil {
		v.c.t.Error(err)
	}
	if err := os.Rename(saved, dir); err != nil {
		v.c.t.Error(err)
	}
	v.reopen(a)
	return ahead > 0
}

// damage flips a bit in the middle of a server's log.
func (v *adversary) damage() bool {
	a := v.follower()
	v.crash(a)
	defer v.reopen(a)
	largest, at := "", int64(0)
	err := filepath.WalkDir(filepath.Join(a.dataDir, "raft", "wal"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".wal" {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		end := int64(len(data))
		for end > 0 && data[end-1] == 0 {
			end--
		}
		if end/2 > at {
			largest, at = path, end/2
		}
		return nil
	})
	if err != nil || largest == "" {
		v.c.t.Errorf("no log to damage: %v", err)
		return false
	}
	f, err := os.OpenFile(largest, os.O_RDWR, 0)
	if err != nil {
		v.c.t.Error(err)
		return false
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		v.c.t.Error(err)
	}
	b[0] ^= 4
	if _, err := f.WriteAt(b, at); err != nil {
		v.c.t.Error(err)
	}
	return true
}

// foreignServer joins a server that was a cluster of its own.
func (v *adversary) stranger() bool {
	s := setup{name: fmt.Sprintf("x%d", time.Now().UnixNano()), expect: 1, dataDir: v.c.t.TempDir()}
	s.network = v.c.net.of(s.name)
	alone := s.start(v.c.t)
	await(v.c.t, "a cluster of one", func() error {
		if alone.node.State.Snapshot().Level() < catalog.Level {
			return fmt.Errorf("it has no history yet")
		}
		return nil
	})
	alone.abandon()
	s.join = v.c.addresses()
	joined := s.start(v.c.t)
	defer joined.abandon()
	v.c.net.place(joined)
	v.pause(1500)
	for _, server := range v.c.leader().node.Replica.Servers() {
		if server.ID == joined.node.ID {
			v.c.t.Error("a server with other data was added to raft")
		}
	}
	return len(joined.node.LAN.Members()) > 1
}
