package probes

import (
	"context"
	"errors"
	"testing"
)

func TestAwaitExit(t *testing.T) {
	yes := func() bool { return true }
	pid, end := sleeper(t)
	ended := make(chan error, 1)
	held := make(chan struct{})
	go func() { ended <- AwaitExit(t.Context(), pid, func() bool { close(held); return true }) }()
	<-held
	end(false) // now a zombie
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if err := AwaitExit(t.Context(), pid, yes); !errors.Is(err, errNoProcess) {
		t.Errorf("a dead process: %v", err)
	}
	other, _ := sleeper(t)
	if err := AwaitExit(t.Context(), other, func() bool { return false }); err == nil {
		t.Error("another process was watched")
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- AwaitExit(ctx, other, func() bool { cancel(); return true }) }()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("given up: %v", err)
	}
}
