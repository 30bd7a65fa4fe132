package address

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// restInterval is the time between two looks while all is well and the host announces no change.
const restInterval = time.Minute

// announcer is a host that announces the changes of its addresses.
type announcer interface {
	// Watch calls changed once it watches, and after each change. It returns when ctx ends or the watch fails.
	Watch(ctx context.Context, changed func()) error
}

// changes knows whether the host's addresses may have changed. A load balancer has thousands, and listing them each
// second would cost more than all else that its agent does.
//
// An announcement starts no look of its own. A DHCP client may remove an address and add it again, and a look in that
// very moment would move the agent.
type changes struct {
	watched   atomic.Bool
	announced atomic.Bool
}

// watchHost follows the host's announcements until ctx ends. Without them, every look lists the addresses.
func (w *Watcher) watchHost(ctx context.Context) {
	host, announces := w.Host.(announcer)
	if !announces {
		return
	}

	err := host.Watch(ctx, func() {
		w.changes.announced.Store(true)
		w.changes.watched.Store(true)
	})
	w.changes.watched.Store(false)

	if ctx.Err() == nil && !errors.Is(err, errors.ErrUnsupported) {
		w.Logger.Debug("cannot watch the host's addresses, so the agent polls them", "error", err)
	}
}

// take reports whether there may have been a change since the last call.
func (c *changes) take() bool {
	return c.announced.Swap(false) || !c.watched.Load()
}
