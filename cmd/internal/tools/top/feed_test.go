package top

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
)

// fakeAgent is an Agent with scripted responses.
type fakeAgent struct {
	mu        sync.Mutex
	err       error // for all calls except Changes
	raftErr   error
	noServers bool // RaftConfiguration blocks until its context ends
	asked     int
	since     []client.Place                                                         // the start position of each stream
	stream    func(ctx context.Context, n int, take func(client.Change) error) error // runs the nth stream
	metrics   string
	nodes     []api.NodeInfo
	servers   []api.AgentMember
}

func (f *fakeAgent) answer() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked++
	return f.err
}

func (f *fakeAgent) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
}

func (f *fakeAgent) Self(context.Context) (*api.AgentSelf, error) {
	return &api.AgentSelf{Config: api.AgentConfig{NodeName: "web1", Datacenter: "dc1", Version: "1.2.3"}, Stats: map[string]map[string]string{"consul": {"leader_addr": "10.0.0.1:8300"}}}, f.answer()
}

func (f *fakeAgent) Metrics(context.Context) ([]byte, error) { return []byte(f.metrics), f.answer() }

func (f *fakeAgent) Members(context.Context, bool, string) ([]api.AgentMember, error) {
	return f.servers, f.answer()
}

func (f *fakeAgent) RaftConfiguration(ctx context.Context, _ client.Query) (*api.RaftConfiguration, error) {
	if f.noServers {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &api.RaftConfiguration{Servers: []api.RaftPeer{{Node: "s1", Address: "10.0.0.1:8300", Voter: true}}}, f.raftErr
}

// DNSExceptions answers as an agent of 0.4.0 does.
func (f *fakeAgent) DNSExceptions(context.Context) (*api.DNSExceptions, error) {
	return nil, &client.Error{Status: 404}
}

func (f *fakeAgent) NodeInfos(context.Context, client.Query) ([]api.NodeInfo, error) {
	return f.nodes, f.answer()
}

func (f *fakeAgent) Changes(ctx context.Context, since client.Place, take func(client.Change) error) error {
	f.mu.Lock()
	f.since = append(f.since, since)
	n := len(f.since)
	f.mu.Unlock()
	return f.stream(ctx, n, take)
}

// position returns a position in the fake agent's stream. Index 0 is the zero position.
func position(index uint64) client.Place {
	if index == 0 {
		return client.Place{}
	}
	return client.Place{Index: index, Lineage: "line"}
}

// record appends the feed's messages to into, except for clock ticks and samples.
func record(message any, into *[]string) {
	switch msg := message.(type) {
	case Batch:
		for _, one := range msg {
			record(one, into)
		}
	case Loaded:
		*into = append(*into, fmt.Sprintf("loaded %d", len(msg.Nodes)))
	case Changed:
		*into = append(*into, fmt.Sprintf("changed %d", msg.Change.Index))
	case Connected:
		*into = append(*into, "linked")
	case Disconnected:
		*into = append(*into, fmt.Sprint("lost: ", msg.Err))
	}
}

// The feed resumes a broken stream at its last position, and backs off while that fails. Reload starts from the
// beginning.
func TestFeedResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		refused := errors.New("refused")
		var began []time.Duration
		start := time.Now()
		change := func(index uint64) client.Change {
			return client.Change{Event: "change", At: position(index), Change: &api.CatalogChange{Index: index}}
		}
		a := &fakeAgent{nodes: make([]api.NodeInfo, 3)}
		a.stream = func(ctx context.Context, n int, take func(client.Change) error) error {
			began = append(began, time.Since(start))
			script := map[int][]client.Change{
				1:  {{Event: "begin", At: position(10)}, change(11), {At: client.Place{Index: 15}}},
				9:  {{}, change(16)},
				10: {{Event: "reset", At: position(4)}, change(5)},
				11: {{Event: "begin", At: position(6)}},
			}[n]
			for _, c := range script {
				if err := take(c); err != nil {
					return err
				}
			}
			if n >= 10 {
				<-ctx.Done()
				return ctx.Err()
			}
			return refused
		}
		var got []string
		f := NewFeed(a, time.Second)
		go f.Run(ctx, func(m any) { record(m, &got) })
		time.Sleep(time.Minute)
		synctest.Wait()
		f.Reload()
		time.Sleep(time.Second)
		synctest.Wait()
		want := []string{"loaded 3", "changed 11"}
		for range 8 {
			want = append(want, "lost: refused")
		}
		want = append(want, "linked", "changed 16", "lost: refused", "loaded 3", "changed 5", "loaded 3")
		if !slices.Equal(got, want) {
			t.Errorf("sent %q, want %q", got, want)
		}
		var since []client.Place
		for _, index := range []uint64{0, 15, 15, 15, 15, 15, 15, 15, 15, 16, 0} {
			since = append(since, position(index))
		}
		if !slices.Equal(a.since, since) {
			t.Errorf("streams since %v, want %v", a.since, since)
		}
		for i := 2; i < 9; i++ {
			if gap := began[i] - began[i-1]; gap < minRetryDelay*3/4 || gap > maxRetryDelay {
				t.Errorf("stream %d begins %v after the one before", i+1, gap)
			}
		}
		if first, last := began[1]-began[0], began[8]-began[7]; last < 4*first {
			t.Errorf("waits do not grow: %v at first, %v at last", first, last)
		}
	})
}

// The feed starts the stream over if the full read fails.
func TestFeedRetriesFullRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		a := &fakeAgent{err: errors.New("no answer")}
		a.stream = func(ctx context.Context, _ int, take func(client.Change) error) error {
			if err := take(client.Change{Event: "begin", At: position(10)}); err != nil {
				return err
			}
			<-ctx.Done()
			return ctx.Err()
		}
		var got []string
		go NewFeed(a, time.Second).Run(ctx, func(m any) { record(m, &got) })
		time.Sleep(300 * time.Millisecond)
		a.fail(nil)
		time.Sleep(time.Second)
		synctest.Wait()
		if len(got) < 3 || got[0] != "lost: no answer" || !slices.Contains(got, "loaded 0") || a.since[0] != position(0) || a.since[1] != position(0) {
			t.Errorf("sent %q, streams since %v", got, a.since)
		}
	})
}

// A burst of changes is sent as one batch.
func TestFeedBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		a := &fakeAgent{}
		a.stream = func(ctx context.Context, _ int, take func(client.Change) error) error {
			for i := range 1000 {
				if err := take(client.Change{Event: "change", Change: &api.CatalogChange{Index: uint64(i)}}); err != nil {
					return err
				}
			}
			<-ctx.Done()
			return ctx.Err()
		}
		var got []string
		sent := 0
		go NewFeed(a, time.Second).Run(ctx, func(m any) { sent++; record(m, &got) })
		time.Sleep(500 * time.Millisecond)
		synctest.Wait()
		if len(got) != 1001 || sent > 3 {
			t.Errorf("%d changes in %d messages", len(got), sent)
		}
	})
}

func TestTakeSample(t *testing.T) {
	a := &fakeAgent{metrics: "muster_raft_term 7\n", raftErr: errors.New("no server in reach")}
	if s := TakeSample(t.Context(), a); s.Err != nil || s.Metrics.Term != 7 || s.Raft != nil {
		t.Errorf("%+v", s)
	}
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		b := &fakeAgent{metrics: a.metrics, noServers: true}
		if s := TakeSample(t.Context(), b); s.Err != nil || s.Metrics.Term != 7 || s.Raft != nil || time.Since(start) != raftTimeout {
			t.Errorf("after %v: %+v", time.Since(start), s)
		}
	})
	a.fail(errors.New("gone"))
	if s := TakeSample(t.Context(), a); s.Err == nil {
		t.Errorf("%+v", s)
	}
}
