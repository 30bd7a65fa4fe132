package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// Session is a session to create.
type Session struct {
	Name      string
	Node      string        // empty: the agent's node; if set, the session ignores checks and ends only by its TTL
	TTL       time.Duration // 10s to 24h
	Delete    bool          // delete its keys when it ends, instead of releasing them
	LockDelay time.Duration // how long its keys cannot be acquired after it ends without releasing them
}

// CreateSession creates a session and returns its ID.
func (c *Client) CreateSession(ctx context.Context, s Session) (string, error) {
	behavior := "release"
	if s.Delete {
		behavior = "delete"
	}
	session := map[string]any{"Name": s.Name, "TTL": s.TTL.String(), "Behavior": behavior, "LockDelay": s.LockDelay.String()}
	if s.Node != "" {
		session["Node"], session["NodeChecks"] = s.Node, []string{}
	}
	body, err := json.Marshal(session)
	if err != nil {
		return "", fmt.Errorf("encode session: %w", err)
	}
	var out struct{ ID string }
	err = c.decode(ctx, apiCall{method: http.MethodPut, path: "/v1/session/create", body: body}, &out)
	return out.ID, err
}

// RenewSession restarts a session's TTL. If the session has ended, [IsNotFound] is true for the error.
func (c *Client) RenewSession(ctx context.Context, id string) error {
	_, err := c.put(ctx, "/v1/session/renew/", id, nil, nil)
	return err
}

// DestroySession ends a session. It succeeds even if the session does not exist.
func (c *Client) DestroySession(ctx context.Context, id string) error {
	_, err := c.put(ctx, "/v1/session/destroy/", id, nil, nil)
	return err
}

// AcquireKey writes a key and locks it for a session. It returns false if another session holds the lock, or during the
// lock delay.
func (c *Client) AcquireKey(ctx context.Context, key string, value []byte, flags uint64, session string) (bool, error) {
	return c.lockKey(ctx, "acquire", key, value, flags, session)
}

// ReleaseKey writes a key and unlocks it. It returns false if the session does not hold the lock.
func (c *Client) ReleaseKey(ctx context.Context, key string, value []byte, flags uint64, session string) (bool, error) {
	return c.lockKey(ctx, "release", key, value, flags, session)
}

func (c *Client) lockKey(ctx context.Context, how, key string, value []byte, flags uint64, session string) (bool, error) {
	query := Query{}.values()
	query.Set(how, session)
	query.Set("flags", strconv.FormatUint(flags, 10))
	var done bool
	err := c.decode(ctx, apiCall{method: http.MethodPut, path: kvPath, key: key, query: query, body: value}, &done)
	return done, err
}
