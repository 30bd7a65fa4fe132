package rpc

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"
)

// rejectionMemory is how long a rejection counts. A follower without a feed tries again within a few seconds, so a
// server that keeps rejecting it is never forgotten.
const rejectionMemory = 10 * time.Second

// FeedRejected reports whether a server has lately been reached and has not given this agent a feed. A server that is
// down, silent or not ready rejects nobody.
func (f *Forwarder) FeedRejected() bool {
	f.feeds.mu.Lock()
	defer f.feeds.mu.Unlock()

	return time.Since(f.feeds.rejected) < rejectionMemory
}

// noteFailure records a failed attempt to open a feed, if it is a rejection.
func (c *feedClient) noteFailure(ctx context.Context, err error) {
	if ctx.Err() != nil || isOutage(err) {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.rejected = time.Now()
}

// isOutage reports whether an error says nothing about this agent's credentials. A server closes the connection of a
// revoked host without a word, which has many forms as an error. So this function lists the harmless errors instead.
func isOutage(err error) bool {
	if status, is := errors.AsType[*StatusError](err); is {
		// A server that is not ready has checked the credentials before, and a stranger has no say in them.
		return status.Code == http.StatusServiceUnavailable || status.Code == http.StatusMisdirectedRequest
	}
	return IsUnreachable(err) || isTimeout(err) || errors.Is(err, errSlow)
}

// IsUnreachable reports whether an error says that no TCP connection to a server came about.
func IsUnreachable(err error) bool {
	op, is := errors.AsType[*net.OpError](err)
	return is && op.Op == "dial"
}

func isTimeout(err error) bool {
	failure, is := errors.AsType[net.Error](err)
	return is && failure.Timeout()
}
