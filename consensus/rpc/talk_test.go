package rpc

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/view"
)

// countingFeed counts the bytes read from a feed.
type countingFeed struct {
	*feed
	read *int
}

func (c countingFeed) Read(b []byte) (int, error) {
	n, err := c.feed.Read(b)
	*c.read += n
	return n, err
}

// A follower that was away for longer than changes are kept receives only the differences.
func TestReturnedFollower(t *testing.T) {
	c := newCluster(t, 1)
	f, state := c.agent(nil), c.nodes[0].state
	state.KeepChanges(1 << 10)
	write := func(i int) {
		t.Helper()
		r := register(fmt.Sprint("n", i%1000))
		r.Checks = []*catalog.Check{{ID: "c", Name: "c", Status: catalog.Passing, Output: strings.Repeat("x", 500+i/1000)}}
		if _, err := state.Apply(state.Applied()+1, r); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 1000 {
		write(i)
	}
	var received int
	v, err := view.New(view.Config{Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler), Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
		body, err := f.Feed(ctx, "dc1", since, copied)
		if err != nil {
			return nil, err
		}
		return countingFeed{body.(*feed), &received}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	follow := func(resyncs uint64) {
		t.Helper()
		ctx, cancel := context.WithCancel(within(t))
		done := make(chan struct{})
		go func() { v.Run(ctx); close(done) }()
		eventually(t, "the view has it all", func() bool { s := v.Status(); return s.Ready && s.Index == state.Applied() && s.Resyncs == resyncs })
		cancel()
		<-done
	}
	follow(0)
	all := received
	for i := range 10 {
		write(1000 + i)
	}
	received = 0
	follow(1)
	if received == 0 || received > all/20 {
		t.Errorf("%d bytes for 10 changes, %d for all rows", received, all)
	}
}

// A follower of an older release gets a feed without an upgrade.
func TestFollowerThatCannotReply(t *testing.T) {
	c := newCluster(t, 1)
	resp, err := http.Get("http://" + c.nodes[0].addr + pathFeed + "?since=0")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := view.Greet(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("%s: %v", resp.Status, err)
	}
}
