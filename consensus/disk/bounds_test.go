package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

func TestOldestDamagedLogsGo(t *testing.T) {
	dir := t.TempDir()
	var sets []string
	for n := range retainDamaged + 2 {
		sets = append(sets, filepath.Join(dir, fmt.Sprint(damagedPrefix, 2020+n)))
		if err := PrivateDir(sets[n]); err != nil {
			t.Fatal(err)
		}
	}

	// The clock is wrong after a power cut, so the latest set has the oldest name.
	if err := pruneDamaged(dir, sets[0]); err != nil {
		t.Fatal(err)
	}

	for n, set := range sets {
		want := n == 0 || n > 2
		if _, err := os.Stat(set); (err == nil) != want {
			t.Errorf("%s stays: %t, want %t", filepath.Base(set), err == nil, want)
		}
	}
}

func TestEntryCacheWraps(t *testing.T) {
	const last = 2*recentEntries + 10
	var cache entryCache
	for index := uint64(1); index <= last; index++ {
		cache.add([]*raft.Log{{Index: index}})
	}

	for index := uint64(1); index <= last; index++ {
		var want uint64
		if index > last-recentEntries {
			want = index
		}

		var got raft.Log
		cache.get(index, &got)
		if got.Index != want {
			t.Fatalf("the cache answers the index %d with the entry %d, want %d", index, got.Index, want)
		}
	}
}
