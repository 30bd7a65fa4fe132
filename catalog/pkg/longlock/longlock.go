// Package longlock provides a mutex that may be held while waiting for the network, the disk or a timer. A goroutine that
// waits for a sync.Mutex stops the virtual clock of testing/synctest, so the holder would wait forever.
package longlock

import "sync"

// Mutex is a mutual exclusion lock. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until the mutex is free.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock frees a locked mutex.
func (m *Mutex) Unlock() { <-m.held }
