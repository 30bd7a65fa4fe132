package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// nothingWritten is in the text of an error that guarantees it.
const nothingWritten = "nothing was written"

// usedKeys keys are in use at a time. A quarter of them is only written by CAS, and half of the requests go to
// the few hot keys.
const usedKeys, hotKeys = 16, 4

// keyClient sends sequential requests to one agent and records their outcomes.
type keyClient struct {
	client
	reads      bool // it only reads, so that blocked writes cannot delay it
	ops        []*operation
	knows      map[string]version // the last version it read of each key
	unexpected []string           // responses that no client should get
}

// work sends requests until ctx ends.
func (c *keyClient) work(ctx context.Context) {
	for c.think(ctx) {
		c.act(c.run.number)
	}
}

func keyOf(gen, n int) string { return fmt.Sprintf("workload/%d/%d", gen, n) }

// isChain reports whether a key is only written by CAS.
func isChain(key string) bool {
	n, err := strconv.Atoi(key[strings.LastIndexByte(key, '/')+1:])
	return err == nil && n%4 == 0
}

// act sends the client's next request, for a key of the given generation.
func (c *keyClient) act(gen int) {
	n := c.rng.IntN(usedKeys)
	if c.rng.IntN(2) == 0 {
		n = c.rng.IntN(hotKeys)
	}
	key := keyOf(gen, n)
	o := &operation{act: readConsistent, key: key}
	roll := c.rng.IntN(100)
	switch {
	case roll < 22 || c.reads && roll%2 == 0:
	case roll < 45 || c.reads:
		o.act = readDefault
	case isChain(key) || roll < 65:
		// Usually read the current version first; sometimes use an outdated one.
		if _, ok := c.knows[key]; !ok || c.rng.IntN(4) > 0 {
			c.do(&operation{act: []act{readConsistent, readDefault}[c.rng.IntN(2)], key: key})
		}
		base, ok := c.knows[key]
		if !ok {
			return
		}
		o.act, o.base, o.value = casKey, base, c.unique()
		if base.value != "" && c.rng.IntN(6) == 0 {
			o.act, o.value = sameKey, base.value
		}
	case roll < 96:
		o.act, o.value = setKey, c.unique()
	default:
		o.act = removeKey
	}
	c.do(o)
}

func (c *keyClient) unique() string { return strconv.FormatInt(c.run.values.Add(1), 36) }

// do sends a request and records its outcome, unless the agent is down.
func (c *keyClient) do(o *operation) {
	method, query := http.MethodGet, ""
	switch o.act {
	case readConsistent:
		query = "?consistent"
	case setKey:
		method = http.MethodPut
	case casKey, sameKey:
		method, query = http.MethodPut, "?cas="+strconv.FormatUint(o.base.index, 10)
	case removeKey:
		method = http.MethodDelete
	}
	o.client, o.agent, o.outcome = c.id, c.Agent, unknown
	o.call = c.since()
	status, body, err := c.send(c.timeout(o.act), method, "/v1/kv/"+o.key+query, o.value)
	o.ret = c.since()
	if errors.Is(err, syscall.ECONNREFUSED) {
		return
	}
	if err == nil {
		c.learn(o, status, body)
	}
	if o.act.reads() && o.outcome == unknown {
		o.outcome = nothing
	}
	c.ops = append(c.ops, o)
}

// timeout returns how long the client waits. It occasionally abandons a write midway.
func (c *keyClient) timeout(a act) time.Duration {
	if !a.reads() && c.rng.IntN(200) == 0 {
		return time.Duration(c.rng.IntN(5000)) * time.Microsecond
	}
	return requestTimeout
}

// learn records a response.
func (c *keyClient) learn(o *operation, status int, body string) {
	var pairs []struct {
		Value       []byte
		ModifyIndex uint64
	}
	switch {
	case o.act.reads() && status == http.StatusNotFound && body == "":
		o.outcome = done
	case o.act.reads() && status == http.StatusOK && json.Unmarshal([]byte(body), &pairs) == nil && len(pairs) == 1:
		o.outcome, o.saw = done, version{string(pairs[0].Value), pairs[0].ModifyIndex}
	case !o.act.reads() && status == http.StatusOK && (body == "true" || o.act.compares() && body == "false"):
		o.outcome, o.ok = done, body == "true"
	case status == http.StatusInternalServerError && !o.act.reads() && strings.Contains(body, nothingWritten):
		o.outcome = nothing
	case status == http.StatusInternalServerError && !strings.Contains(body, "internal error"):
	case deniedWithoutCatalog(status, body):
		o.outcome = nothing
	default:
		c.unexpected = append(c.unexpected, fmt.Sprintf("%s %s: %d %q", o.agent, o.act, status, body))
	}
	if o.act.reads() && o.outcome == done {
		c.knows[o.key] = o.saw
	}
}
