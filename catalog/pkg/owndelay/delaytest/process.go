// Package delaytest gives tests a running [owndelay.Meter], and stalls it.
package delaytest

import (
	"context"
	"sync"
	"testing"
	"time"

	"muster/catalog/pkg/owndelay"
)

// Process is a Meter that can be stopped. Only one goroutine may control it.
type Process struct {
	*owndelay.Meter

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// New returns a running Process. The caller must stop it.
func New() *Process {
	p := &Process{Meter: new(owndelay.Meter)}
	p.Resume()

	return p
}

// Start returns a Process that runs until the test ends.
func Start(t testing.TB) *Process {
	p := New()
	t.Cleanup(p.Stop)

	return p
}

// Stop begins a delay.
func (p *Process) Stop() {
	p.cancel()
	p.running.Wait()
}

// Resume ends the delay of a stopped Process.
func (p *Process) Resume() {
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	p.running.Go(func() { p.Run(ctx) })
}

// Stall lets virtual time pass without the Meter. Other goroutines go on, as those do that wake up first after a real stall.
func (p *Process) Stall(d time.Duration) {
	p.Stop()
	time.Sleep(d)
	p.Resume()
}

// Starve lets virtual time pass as under a CPU quota: the Meter runs once in each period.
func (p *Process) Starve(d, period time.Duration) {
	for range d / period {
		p.Stall(period)
	}
}
