package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"muster/catalog/api"
)

const kvPath = "/v1/kv/"

// Key returns one key. If it does not exist, [IsNotFound] is true for the error.
func (c *Client) Key(ctx context.Context, key string, q Query) (*api.Pair, error) {
	var pairs []api.Pair
	call := apiCall{method: http.MethodGet, path: kvPath, key: key, query: q.values()}
	if err := c.decode(ctx, call, &pairs); err != nil {
		return nil, err
	}
	if len(pairs) == 0 {
		return nil, &Error{Method: call.method, Path: call.fullPath(), Status: http.StatusNotFound}
	}
	return &pairs[0], nil
}

// KeysNamed reads up to 128 keys at one index. A key that does not exist has the ModifyIndex 0. One that the token may not
// read is left out. The names must be UTF-8.
func (c *Client) KeysNamed(ctx context.Context, names []string, q Query) ([]api.Pair, error) {
	ops := make([]struct{ KV struct{ Verb, Key string } }, len(names))
	for i, name := range names {
		ops[i].KV.Verb, ops[i].KV.Key = "get-or-empty", name
	}
	body, err := json.Marshal(ops)
	if err != nil {
		return nil, err
	}
	var answer struct{ Results []struct{ KV api.Pair } }
	if err := c.decode(ctx, apiCall{method: http.MethodPut, path: "/v1/txn", query: q.values(), body: body}, &answer); err != nil {
		return nil, err
	}
	pairs := make([]api.Pair, len(answer.Results))
	for i, r := range answer.Results {
		pairs[i] = r.KV
	}
	return pairs, nil
}

// Keys returns all keys with the prefix, in order. An empty result is not an error.
func (c *Client) Keys(ctx context.Context, prefix string, q Query) ([]api.Pair, error) {
	pairs := []api.Pair{}
	query := q.values()
	query.Set("recurse", "")
	err := c.decode(ctx, apiCall{method: http.MethodGet, path: kvPath, key: prefix, query: query}, &pairs)
	if IsNotFound(err) {
		return pairs, nil
	}
	return pairs, err
}

// KeyNames returns the names of the keys with the prefix. Each is cut after the first separator that follows the
// prefix, unless the separator is empty. An empty result is not an error.
func (c *Client) KeyNames(ctx context.Context, prefix, separator string, q Query) ([]string, error) {
	names := []string{}
	query := q.values()
	query.Set("keys", "")
	if separator != "" {
		query.Set("separator", separator)
	}
	err := c.decode(ctx, apiCall{method: http.MethodGet, path: kvPath, key: prefix, query: query}, &names)
	if IsNotFound(err) {
		return names, nil
	}
	return names, err
}

// Write holds the conditions of a write to a key.
type Write struct {
	Datacenter string // empty: the agent's own
	CAS        bool   // write only if the key's ModifyIndex is Index; Index 0: only if the key does not exist
	Index      uint64
}

func (w Write) values() url.Values {
	v := Query{Datacenter: w.Datacenter}.values()
	if w.CAS {
		v.Set("cas", strconv.FormatUint(w.Index, 10))
	}
	return v
}

// SetKey writes a key. It returns false if the condition does not hold.
func (c *Client) SetKey(ctx context.Context, key string, value []byte, flags uint64, w Write) (bool, error) {
	query := w.values()
	if flags != 0 {
		query.Set("flags", strconv.FormatUint(flags, 10))
	}
	var written bool
	err := c.decode(ctx, apiCall{method: http.MethodPut, path: kvPath, key: key, query: query, body: value}, &written)
	return written, err
}

// DeleteKey deletes a key. It returns false if the condition does not hold.
func (c *Client) DeleteKey(ctx context.Context, key string, w Write) (bool, error) {
	var deleted bool
	err := c.decode(ctx, apiCall{method: http.MethodDelete, path: kvPath, key: key, query: w.values()}, &deleted)
	return deleted, err
}

// DeleteKeys deletes all keys with the prefix. An empty prefix deletes all keys.
func (c *Client) DeleteKeys(ctx context.Context, prefix, datacenter string) error {
	query := Query{Datacenter: datacenter}.values()
	query.Set("recurse", "")
	_, err := c.call(ctx, apiCall{method: http.MethodDelete, path: kvPath, key: prefix, query: query})
	return err
}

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

// ErrKeyChanged means that a key no longer has the ModifyIndex that a write expects.
var ErrKeyChanged = errors.New("the key has changed")

// AcquireKeyAt is like AcquireKey with an empty value, for a key that the caller has read. It returns [ErrKeyChanged]
// unless the key's ModifyIndex is still index. Index 0 stands for a key that does not exist. The key must be UTF-8.
func (c *Client) AcquireKeyAt(ctx context.Context, key string, index, flags uint64, session string) (bool, error) {
	check := "check-index"
	if index == 0 {
		check = "check-not-exists"
	}
	body, err := json.Marshal([]map[string]map[string]any{
		{"KV": {"Verb": check, "Key": key, "Index": index}},
		{"KV": {"Verb": "lock", "Key": key, "Flags": flags, "Session": session}},
	})
	if err != nil {
		return false, fmt.Errorf("encode transaction: %w", err)
	}

	call := apiCall{method: http.MethodPut, path: "/v1/txn", body: body, okStatus: http.StatusConflict}
	reply, err := c.call(ctx, call)
	if err != nil {
		return false, err
	}

	var answer struct{ Errors []struct{ What string } }
	refusal := strings.TrimSpace(string(reply)) // that of a whole transaction is plain text
	if json.Unmarshal(reply, &answer) == nil {
		if len(answer.Errors) == 0 {
			return true, nil
		}
		refusal = answer.Errors[0].What
	}

	status := http.StatusConflict
	switch {
	case failedCheck.MatchString(refusal):
		return false, ErrKeyChanged
	case strings.HasSuffix(refusal, "lock is already held"):
		return false, nil
	case strings.HasSuffix(refusal, "due to lock delay"): // from an agent of Consul
		return false, nil
	case strings.HasPrefix(refusal, "Permission denied"):
		status = http.StatusForbidden // as for AcquireKey
	}
	return false, &Error{Method: call.method, Path: call.path, Status: status, Message: refusal}
}

// failedCheck matches the refusals of check-index and check-not-exists. The operations of a transaction have no error codes.
var failedCheck = regexp.MustCompile(`(" exists|" doesn't exist|current modify index \d+ != \d+)$`)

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
