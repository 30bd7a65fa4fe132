package local

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
)

// watchedDisk lists what a store does to its disk. It names a run of equal steps once, and writes no files.
type watchedDisk struct {
	mu    sync.Mutex
	steps []string
}

const syncTakes = 50 * time.Millisecond

func watchDisk(s *Store) *watchedDisk {
	w := &watchedDisk{}
	s.disk.place = func(files []atomicfile.File) error {
		return w.take("write " + filepath.Base(filepath.Dir(files[0].Path)))
	}
	s.disk.syncDir = func(dir string) error { return w.take("sync " + filepath.Base(dir)) }
	return w
}

func (w *watchedDisk) take(step string) error {
	time.Sleep(syncTakes)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps = slices.Compact(append(w.steps, step))
	return nil
}

func servicesWithTokens(count int) []catalog.ServiceDefinition {
	services := make([]catalog.ServiceDefinition, count)
	for n := range services {
		services[n] = catalog.ServiceDefinition{Name: fmt.Sprint("s", n), Token: "secret"}
	}
	return services
}

func TestAnAdoptionSavesItsFilesTogetherAndInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		disk := watchDisk(s)

		began := time.Now()
		_, err := s.TakeOver(servicesWithTokens(1000), []catalog.CheckDefinition{{ID: "of-node", TTL: time.Hour, Token: "secret"}})
		must(t, err)

		want := []string{
			"write tokens", "sync tokens", "write services", "sync services",
			"write tokens", "sync tokens", "write checks", "sync checks",
			"sync services", "sync checks", // for the files of an attempt that has crashed
		}
		if !slices.Equal(disk.steps, want) {
			t.Errorf("the steps are %q, want %q", disk.steps, want)
		}
		if inTurn := int(time.Since(began) / syncTakes); inTurn > 20 {
			t.Errorf("the adoption of 1,000 services has waited for %d syncs in turn, want at most 20", inTurn)
		}
	})
}

func TestARecordIsGoneForGoodBeforeItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		must(t, s.Register(servicesWithTokens(1)[0], false))
		disk := watchDisk(s)

		must(t, s.Deregister("s0"))

		if want := []string{"sync services", "sync tokens"}; !slices.Equal(disk.steps, want) {
			t.Errorf("the steps are %q, want %q", disk.steps, want)
		}
	})
}

func TestAnAdoptionThatIsNotSavedFails(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	s.disk.place = func(files []atomicfile.File) error {
		if filepath.Dir(files[0].Path) == s.disk.services {
			return syscall.ENOSPC
		}
		return atomicfile.Place(files)
	}

	if _, err := s.TakeOver(servicesWithTokens(3), nil); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("the error is %v, want that of the disk", err)
	}

	_, err := open(t, dir).TakeOver(servicesWithTokens(3), nil)
	must(t, err)
	if got := open(t, dir).ServiceTokens(); len(got) != 3 {
		t.Errorf("after a second attempt, a restart finds the tokens %v, want those of all three services", got)
	}
}
