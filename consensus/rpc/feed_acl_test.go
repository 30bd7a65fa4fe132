package rpc

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/view"
)

// An agent is fed with the tokens of its own datacenter, without their secrets.
func TestFeedHasACL(t *testing.T) {
	c := newCluster(t, 1)
	f := c.agent(nil)
	v, err := view.New(view.Config{Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler), Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
		return f.Feed(ctx, "dc1", since, copied)
	}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(within(t))
	done := make(chan struct{})
	go func() { v.Run(ctx); close(done) }()
	defer func() { cancel(); <-done }()
	const accessor = "10000000-0000-4000-8000-000000000001"
	for _, command := range []command.Command{
		&command.SetLevel{Level: 2},
		&command.ChangeACL{Change: acl.InitialToken("root", acl.Fresh{ID: accessor, Now: time.Now()})},
	} {
		if _, err := c.nodes[0].append(command); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the view has it all", func() bool { return v.State().Applied() == c.nodes[0].state.Applied() })
	if token, has := v.State().Snapshot().ACL().Token(accessor); !has || token.SecretID != "" || token.SecretHash == nil {
		t.Errorf("the agent has %#v, %v", token, has)
	}
}
