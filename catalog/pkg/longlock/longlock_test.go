package longlock

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestHoldersSleepInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var holders sync.WaitGroup
		began := time.Now()
		for range 3 {
			holders.Go(func() {
				m.Lock()
				defer m.Unlock()
				time.Sleep(time.Second)
			})
		}
		if holders.Wait(); time.Since(began) != 3*time.Second {
			t.Errorf("three holders took %v", time.Since(began))
		}
	})
}
