package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"

	"muster/catalog/pkg/atomicfile"
	"muster/contrib/testkit/testhost"
)

// voter is a server that votes in one term after the other, and knows which vote it has granted last.
type voter struct {
	t       *testing.T
	disk    *testhost.SmallDisk
	dir     string
	term    int
	granted int
}

// newVoter returns a server with many more transactions than a new database has.
func newVoter(t *testing.T, disk *testhost.SmallDisk) *voter {
	disk.Free()
	v := &voter{t: t, disk: disk, dir: filepath.Join(disk.Dir, "wal")}
	if err := errors.Join(os.RemoveAll(v.dir), os.Mkdir(v.dir, 0o700)); err != nil {
		t.Fatal(err)
	}

	if err := v.run(nil, func() {}, 20); err != nil {
		t.Fatal(err)
	}
	return v
}

var errCrashed = errors.New("crashed")

// run starts the server, calls started, votes, and stops. beforeStep may panic with errCrashed.
func (v *voter) run(beforeStep, started func(), votes int) (err error) {
	m := &metaStore{dir: v.dir, log: hclog.NewNullLogger(), beforeStep: beforeStep}
	defer m.Close() // it writes nothing
	defer func() {
		if p := recover(); p == errCrashed {
			err = errCrashed
		} else if p != nil {
			panic(p)
		}
	}()

	if err := m.load(); err != nil {
		return err
	}
	for _, key := range []string{keyVoteTerm, keyVoteCandidate} {
		stored, _ := m.GetStable([]byte(key))
		if term, _ := strconv.Atoi(string(stored)); term != v.granted {
			return fmt.Errorf("%s is %d after a start, but the last vote was in term %d", key, term, v.granted)
		}
	}

	started()
	for range votes {
		v.term++
		term := []byte(strconv.Itoa(v.term))
		if errors.Join(m.SetStable([]byte(keyVoteTerm), term), m.SetStable([]byte(keyVoteCandidate), term)) == nil {
			v.granted = v.term
		}
	}
	return nil
}

func (v *voter) fillDisk() { v.disk.FillExcept(0) }

// rewriteCauses are the states in which a start rewrites the database.
var rewriteCauses = []struct {
	name       string
	cause      func(*voter) error
	needsSpace bool
}{
	{name: "a vote on a full disk", cause: func(v *voter) error { return v.run(nil, v.fillDisk, 1) }},
	{name: "no copy", cause: func(v *voter) error { return os.Remove(filepath.Join(v.dir, metaCopy)) }},
	{name: "a transaction that had only grown the file", cause: func(v *voter) error {
		return os.Truncate(filepath.Join(v.dir, metadb.FileName), 128<<10)
	}},
	{name: "a damaged database", needsSpace: true, cause: func(v *voter) error {
		return os.Truncate(filepath.Join(v.dir, metadb.FileName), 100)
	}},
}

// The disk fills up before one step of a rewrite, and stays full. The server may crash before that step or a later one.
// It then votes on the full disk, and must remember each vote at each start.
func TestFullDiskAndCrashLoseNoVote(t *testing.T) {
	const (
		steps = 5
		never = steps + 1
	)
	disk := testhost.NewSmallDisk(t, 128*os.Getpagesize())

	play := func(v *voter, needsSpace bool, fillsAt, freePages, crashesAt int) error {
		v.disk.Free()
		step := 0
		interrupt := func() {
			step++
			if step == fillsAt {
				disk.FillExcept(freePages)
			} else if step > fillsAt {
				v.fillDisk() // a neighbour takes what the last step has freed
			}
			if step == crashesAt {
				panic(errCrashed)
			}
		}

		for _, beforeStep := range []func(){interrupt, v.fillDisk, nil} {
			err := v.run(beforeStep, v.fillDisk, 2)
			if err != nil && err != errCrashed && !(needsSpace && atomicfile.IsFull(err)) {
				return err
			}
		}
		if step > steps {
			return fmt.Errorf("a rewrite has %d steps, and the test knows only %d", step, steps)
		}

		disk.Free()
		if err := v.run(nil, func() {}, 1); err != nil {
			return err
		}
		if v.granted != v.term {
			return errors.New("the server cannot vote although there is space")
		}
		return nil
	}

	for _, tc := range rewriteCauses {
		for fillsAt := 1; fillsAt <= steps; fillsAt++ {
			for crashesAt := fillsAt; crashesAt <= never; crashesAt++ {
				for _, freePages := range []int{0, 1, 4, 6, 7, 8} { // a new database takes six
					v := newVoter(t, disk)
					if err := errors.Join(tc.cause(v), play(v, tc.needsSpace, fillsAt, freePages, crashesAt)); err != nil {
						t.Fatalf("after %s, with %d pages left before step %d, and a crash before step %d: %v",
							tc.name, freePages, fillsAt, crashesAt, err)
					}
				}
			}
		}
	}
}

// A log whose entries are all in the snapshot is emptied at the start, which needs a new segment.
func TestFullDiskOpensALogThatNeedsASegment(t *testing.T) {
	disk := testhost.NewSmallDisk(t, 3*segmentBytes)
	fill(t, disk.Dir, "abc")
	saveSnapshot(t, disk.Dir, 3)

	for start := range 3 {
		disk.FillExcept(0)
		log, _, err := Open(disk.Dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger()})
		if err != nil {
			t.Fatalf("start %d: %v", start, err)
		}
		if missing := log.MissingFile(); missing != "" {
			t.Errorf("start %d: %s counts as deleted", start, missing)
		}
		if err := log.Close(); err != nil {
			t.Fatal(err)
		}
	}

	disk.Free()
	log, _ := openDir(t, disk.Dir)
	defer log.Close()
	if err := log.StoreLog(&raft.Log{Index: 4, Term: 1}); err != nil {
		t.Errorf("with space: %v", err)
	}
}
