package consensus

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"muster/catalog"
	"muster/catalog/pkg/testwait"
	"muster/consensus/logstore"
)

// slowStore is a store in memory whose writes take time.
type slowStore struct {
	*raft.InmemStore
	takes time.Duration
}

func (s slowStore) StoreLogs(l []*raft.Log) error {
	<-time.After(s.takes)
	return s.InmemStore.StoreLogs(l)
}

func (s slowStore) SetUint64(k []byte, v uint64) error {
	<-time.After(s.takes)
	return s.InmemStore.SetUint64(k, v)
}

// Each write takes longer than the disk timeout, and a vote longer than the longest election timeout of a fast disk.
func TestElectionOnSlowDisks(t *testing.T) {
	const slow = 300 * time.Millisecond
	for name, disks := range map[string][]time.Duration{"all": {slow, slow, slow}, "a majority": {0, slow, slow}} {
		runSimulated(t, name, func(t *testing.T) {
			c := newCluster(t, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.DiskTimeout = 250*time.Millisecond, 250*time.Millisecond })
			for _, takes := range disks {
				c.stores = func(string) (*logstore.Backend, error) {
					s := slowStore{raft.NewInmemStore(), takes}
					return &logstore.Backend{Log: s, Stable: s, Snapshots: raft.NewInmemSnapshotStore(), Close: func() error { return nil }}, nil
				}
				c.add("")
			}
			for _, m := range c.members {
				// The first writes are overdue, so the call fails. The bootstrap goes on, or another server's has reached this one.
				if err := m.Bootstrap(c.servers()); err != nil && !errors.Is(err, errDiskTimeout) && catalog.CodeOf(err) != catalog.Unavailable && catalog.CodeOf(err) != catalog.Conflict {
					t.Fatal(err)
				}
			}
			c.put(nil, "k")
			c.expect(c.members, "k")
			testwait.Until(t, "the slow disk warning", func() bool { return strings.Contains(c.members[2].log.String(), "the disk is slow") })
		})
	}
}

// The store on disk joins the two writes of a vote by the names of raft's keys. Both must be there after a restart.
func TestVoteIsStoredWhole(t *testing.T) {
	cfg := config(t.TempDir())
	r, _ := leader(t, cfg)
	term := r.Term()
	r.Close()
	s, err := logstore.OpenDiskBackend(cfg.Dir, fs.New(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	voted, err := s.Number("LastVoteTerm")
	if candidate, _ := s.Value("LastVoteCand"); err != nil || voted != term || candidate != cfg.Address {
		t.Errorf("vote for %q in term %d (%v), want %q in term %d", candidate, voted, err, cfg.Address, term)
	}
}
