package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	// lockKeys is the number of contended locks.
	lockKeys = 2
	// lockTTL is the minimum session TTL.
	lockTTL = 10 * time.Second
	// SessionLifetime is how long a session of the workload may outlast [Run.Stop].
	SessionLifetime = 2 * lockTTL
)

// contender is a client that acquires locks, holds them briefly, and gives them up in several ways.
type contender struct {
	client
	session *lockSession // nil: none
	lockRecord
}

// ask sends a request. Status 0 means that the outcome is unknown.
func (c *contender) ask(method, path, body string) (status int, text string, call int64) {
	call = c.since()
	status, text, err := c.send(requestTimeout, method, path, body)
	refused := strings.Contains(text, "invalid session") || strings.Contains(text, "critical state") || strings.Contains(text, "internal error")
	if err != nil || status == http.StatusInternalServerError && !refused || deniedWithoutCatalog(status, text) {
		return 0, "", call
	}
	return status, text, call
}

// work contends for locks until ctx ends.
func (c *contender) work(ctx context.Context) {
	for c.think(ctx) {
		if c.fresh() {
			c.contend(ctx, fmt.Sprintf("locks/%d/%d", c.run.number, c.rng.IntN(lockKeys)))
		}
	}
}

// fresh ensures a session with most of its TTL left.
func (c *contender) fresh() bool {
	if c.session == nil {
		return c.create()
	}
	if c.since()-c.session.renewed < (lockTTL / 4).Nanoseconds() {
		return true
	}
	return c.renew()
}

func (c *contender) create() bool {
	s := &lockSession{client: c.id, ttl: lockTTL, checked: c.rng.IntN(2) == 0 && c.Node != "", delay: []time.Duration{0, 0, 200 * time.Millisecond}[c.rng.IntN(3)]}
	node, checks, behavior := c.run.lastingNode, `[]`, "release"
	if s.checked {
		node, checks = c.Node, `["serfHealth"]`
	}
	if c.rng.IntN(3) == 0 {
		behavior = "delete"
	}
	status, text, call := c.ask("PUT", "/v1/session/create", fmt.Sprintf(`{"Node":%q,"TTL":"%s","LockDelay":"%s","NodeChecks":%s,"Behavior":"%s"}`, node, s.ttl, s.delay, checks, behavior))
	var made struct{ ID string }
	if status != http.StatusOK || json.Unmarshal([]byte(text), &made) != nil {
		if status != 0 && !strings.Contains(text, "critical state") { // its node was marked as failed
			c.unexpected = append(c.unexpected, fmt.Sprintf("create: %d %s", status, text))
		}
		return false
	}
	s.id, s.renewed, s.seen = made.ID, call, call
	c.session = s
	return true
}

// renew reports whether the session was renewed. It forgets a session that has ended.
func (c *contender) renew() bool {
	s := c.session
	status, text, call := c.ask("PUT", "/v1/session/renew/"+s.id, "")
	switch status {
	case http.StatusOK:
		s.renewed, s.seen = call, call
		return true
	case http.StatusNotFound:
		if ret := c.since(); !s.checked && ret < s.renewed+s.ttl.Nanoseconds() {
			c.early = append(c.early, fmt.Sprintf("client %d: session %s renewed at %v is gone at %v", c.id, s.id, time.Duration(s.renewed), time.Duration(ret)))
		}
		c.session = nil
	case 0:
	default:
		c.unexpected = append(c.unexpected, fmt.Sprintf("renew: %d %s", status, text))
	}
	return false
}

// destroy ends the session. If that fails repeatedly, the session is left to expire.
func (c *contender) destroy() {
	for try := 0; c.session != nil && try < 2; try++ {
		if status, text, _ := c.ask("PUT", "/v1/session/destroy/"+c.session.id, ""); status == http.StatusOK {
			break
		} else if status != 0 {
			c.unexpected = append(c.unexpected, fmt.Sprintf("destroy: %d %s", status, text))
		}
		_ = wait.Sleep(context.Background(), 20*time.Millisecond)
	}
	c.session = nil
}

// read reads a key. It returns nil if the read failed.
func (c *contender) read(key string) *lockRead {
	status, text, call := c.ask("GET", "/v1/kv/"+key+"?consistent", "")
	var pairs []struct {
		Session                string
		LockIndex, CreateIndex uint64
	}
	s := &lockRead{key: key, call: call, ret: c.since()}
	switch {
	case status == 0:
		return nil
	case status == http.StatusOK && json.Unmarshal([]byte(text), &pairs) == nil && len(pairs) == 1:
		s.lockIndex, s.session = lockIndex{pairs[0].CreateIndex, pairs[0].LockIndex}, pairs[0].Session
	case status != http.StatusNotFound:
		c.unexpected = append(c.unexpected, fmt.Sprintf("read: %d %s", status, text))
		return nil
	}
	c.reads = append(c.reads, s)
	return s
}

// contend tries to take a lock, and holds it for a while.
func (c *contender) contend(ctx context.Context, key string) {
	s := c.session
	status, text, call := c.ask("PUT", "/v1/kv/"+key+"?acquire="+s.id, "")
	from := c.since()
	switch {
	case status == http.StatusOK && text == "true":
		s.seen = call
	case status == http.StatusOK && text == "false":
		c.read(key)
		return
	case status == http.StatusInternalServerError && strings.Contains(text, "invalid session"):
		c.renew() // checks that the session was allowed to end
		return
	case status == 0: // it may get the lock, now or later
	default:
		c.unexpected = append(c.unexpected, fmt.Sprintf("acquire: %d %s", status, text))
	}
	seen := c.read(key)
	if seen == nil || seen.session != s.id {
		if status == http.StatusOK && !s.checked && seen != nil && seen.ret < s.renewed+s.ttl.Nanoseconds() {
			c.early = append(c.early, fmt.Sprintf("client %d: told that it holds %s, which is at %+v of %q", c.id, key, seen.lockIndex, seen.session))
		}
		c.destroy()
		return
	}
	if status == 0 {
		from = seen.ret
	}
	s.seen = max(s.seen, seen.call)
	h := &hold{by: s, key: key, lockIndex: seen.lockIndex, from: from}
	c.keep(ctx, h)
	h.renewed, h.seen = s.renewed, s.seen
	c.holds = append(c.holds, h)
	c.giveUp(h)
}

// keep holds a lock briefly. While renewals go unanswered, it holds on until the session has ended or may have expired.
func (c *contender) keep(ctx context.Context, h *hold) {
	s := h.by
	for range c.rng.IntN(4) {
		c.read(h.key)
		for c.session != nil && !c.renew() {
			if ctx.Err() != nil {
				return
			}
			if c.since() > s.renewed+s.ttl.Nanoseconds() {
				c.session = nil
			}
			_ = wait.Sleep(ctx, 200*time.Millisecond)
		}
		if c.session == nil {
			return
		}
		_ = wait.Sleep(ctx, time.Duration(c.rng.IntN(40))*time.Millisecond)
	}
}

// giveUp ends a hold.
func (c *contender) giveUp(h *hold) {
	roll := c.rng.IntN(100)
	h.endedAt = c.since()
	switch {
	case c.session == nil:
		h.end = ended
	case strings.HasSuffix(h.key, "/0") && roll < 3:
		h.end, c.session = silent, nil
	case roll < 25:
		h.end = destroyed
		c.destroy()
	default:
		h.end = released
		if status, text, _ := c.ask("PUT", "/v1/kv/"+h.key+"?release="+h.by.id, ""); status == 0 {
			c.destroy() // it may still hold the lock
		} else if status != http.StatusOK || text == "false" && !h.by.checked && c.since() < h.by.renewed+h.by.ttl.Nanoseconds() {
			c.early = append(c.early, fmt.Sprintf("release: %d %s: %s", status, text, h))
		}
	}
}
