package apibackend

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type belief struct {
	leader string
	leads  bool
}

type fakeLeadership struct {
	mu      sync.Mutex
	now     belief
	changed chan struct{}
}

func (f *fakeLeadership) IsLeader() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now.leads
}

func (f *fakeLeadership) LeaderWatch() (string, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now.leader, f.changed
}

// Requests wait while there is no leader, and while this server is elected but not ready.
func TestLeaderRouter(t *testing.T) {
	for name, c := range map[string]struct {
		before, after belief
		silent        bool // the change is not signalled
		want          string
		took          time.Duration
	}{
		"leads":                     {before: belief{"here", true}, want: "here"},
		"another leads":             {before: belief{"there", false}, want: "there"},
		"gets ready":                {before: belief{"here", false}, after: belief{"here", true}, want: "here", took: time.Second},
		"gets ready, nobody tells":  {before: belief{"here", false}, after: belief{"here", true}, silent: true, want: "here", took: time.Second + leaderRecheck},
		"loses to another":          {before: belief{"here", false}, after: belief{"there", false}, want: "there", took: time.Second},
		"an election":               {after: belief{"there", false}, want: "there", took: time.Second},
		"an election without end":   {want: "nobody", took: 7 * time.Second},
		"elected, and never ready":  {before: belief{"here", false}, after: belief{"here", false}, want: "nobody", took: 7 * time.Second},
		"leads, the name not known": {before: belief{"", true}, want: "here"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				replica := &fakeLeadership{now: c.before, changed: make(chan struct{})}
				d := LeaderRouter{Own: "here", Replica: replica, Proxy: http.NotFoundHandler()}
				type answer struct {
					there http.Handler
					leads bool
				}
				ctx, cancel := context.WithTimeout(t.Context(), 7*time.Second)
				defer cancel()
				found, began := make(chan answer, 1), time.Now()
				go func() { there, leads := d.Find(ctx); found <- answer{there, leads} }()
				synctest.Wait()
				if c.took > 0 {
					time.Sleep(time.Second - time.Millisecond)
					synctest.Wait()
					replica.mu.Lock()
					replica.now = c.after
					replica.mu.Unlock()
					if !c.silent {
						time.Sleep(time.Millisecond)
						replica.mu.Lock()
						close(replica.changed)
						replica.changed = make(chan struct{})
						replica.mu.Unlock()
					}
				}
				a := <-found
				got := map[bool]string{true: "here", false: "nobody"}[a.leads]
				if a.there != nil {
					got = "there"
				}
				if took := time.Since(began); got != c.want || took > c.took {
					t.Errorf("%s after %v, want %s after %v", got, took, c.want, c.took)
				}
			})
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	d := LeaderRouter{Replica: &fakeLeadership{}}
	if there, leads := d.Find(ctx); there != nil || leads {
		t.Error("found a leader although there is none")
	}
}
