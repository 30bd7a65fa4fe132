package aclcopy

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/wait"
	"muster/consensus/rpc"
)

// farPrimary answers after a round trip, and sends its index once a second.
type farPrimary struct {
	index  atomic.Uint64
	asked  atomic.Int32
	silent atomic.Bool
}

const roundTrip = 100 * time.Millisecond

func (p *farPrimary) FollowACL(ctx context.Context, _ string, receive func(rpc.ACLMessage) error) (err error) {
	for m := withRoot(); err == nil; m.Tokens = nil {
		if m.Index = p.index.Load(); !p.silent.Load() {
			err = receive(m)
		}
		if err == nil {
			err = wait.Sleep(ctx, time.Second)
		}
	}
	return err
}

func (p *farPrimary) ACLIndex(ctx context.Context, _, _ string) (uint64, error) {
	p.asked.Add(1)
	if p.silent.Load() {
		<-ctx.Done()
	}
	return p.index.Load(), wait.Sleep(ctx, roundTrip)
}

func TestAwaitPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, primary := newSecondary(t), new(farPrimary)
		primary.index.Store(1)
		c.Primary = primary
		go c.Lead(t.Context())
		time.Sleep(time.Second / 2)

		for _, step := range []struct {
			name   string
			before func()
			took   time.Duration
			asked  int32 // by 100 callers. The second round serves those who came after the first had begun.
			index  uint64
		}{
			{"current copies", func() {}, 2 * roundTrip, 2, 1},
			{"a change on its way", func() { primary.index.Store(5) }, 300*time.Millisecond + roundTrip, 2, 5},
			{"a primary that falls silent", func() { primary.silent.Store(true) }, awaitTimeout, 1, 5},
			{"a primary that stays silent", func() {}, 0, 0, 5},
			{"its return", func() { primary.silent.Store(false); time.Sleep(time.Second) }, 2 * roundTrip, 2, 5},
			{"a long silence", func() { primary.silent.Store(true); time.Sleep(maxSilence + time.Second) }, 0, 0, 5},
		} {
			step.before()
			primary.asked.Store(0)
			began := time.Now()
			var callers sync.WaitGroup
			for range 100 {
				callers.Go(c.AwaitPrimary)
			}
			callers.Wait()
			took, asked, index := time.Since(began), primary.asked.Load(), c.Snapshot().ACLSource().Index
			if took != step.took || asked != step.asked || index != step.index {
				t.Errorf("%s: took %v and %d questions to reach index %d, want %+v", step.name, took, asked, index, step)
			}
		}
	})
}
