package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// CheckPrefix starts the IDs of the checks that runs write.
const CheckPrefix = "workload-"

// catalogClient reads or writes one check of the catalog, which client agents serve from their own copies. The index of
// its last write orders its versions, so a read is linearizable if it is not below what was known before it began.
type catalogClient struct {
	client
	sightings []sighting
}

// sighting is a completed read or write, with the version that it has seen or made.
type sighting struct {
	act       act
	agent     string
	call, ret int64
	index     uint64
}

func (c *catalogClient) checkID() string { return fmt.Sprint(CheckPrefix, c.run.number) }

// work sends requests until ctx ends. One in four is a write.
func (c *catalogClient) work(ctx context.Context) {
	for c.think(ctx) {
		c.do([]act{setKey, readConsistent, readDefault, readConsistent}[c.rng.IntN(4)])
	}
}

type checkRow struct {
	CheckID     string
	ModifyIndex uint64
}

// do records a request unless it fails, and returns the index of the check, or 0.
func (c *catalogClient) do(a act) uint64 {
	method, path, body := http.MethodGet, "/v1/health/node/"+c.run.lastingNode, ""
	switch a {
	case readConsistent:
		path += "?consistent"
	case setKey:
		method, path = http.MethodPut, "/v1/txn"
		body = fmt.Sprintf(`[{"Check": {"Verb": "set", "Check": {"Node": %q, "CheckID": %q, "Name": "workload", "Status": "passing", "Output": "%d"}}}]`,
			c.run.lastingNode, c.checkID(), c.run.values.Add(1))
	}
	s := sighting{act: a, agent: c.Agent, call: c.since()}
	status, text, err := c.send(requestTimeout, method, path, body)
	if s.ret = c.since(); err != nil || status != http.StatusOK {
		return 0
	}
	var written struct{ Results []struct{ Check checkRow } }
	if json.Unmarshal([]byte(text), &written) == nil && len(written.Results) == 1 {
		s.index = written.Results[0].Check.ModifyIndex
	} else {
		s.index = c.indexIn(text)
	}
	c.sightings = append(c.sightings, s)
	return s.index
}

// indexIn returns the index of the check in a list of checks, or 0.
func (c *catalogClient) indexIn(list string) uint64 {
	var rows []checkRow
	_ = json.Unmarshal([]byte(list), &rows) // a wrong body counts as a read without the check
	for _, row := range rows {
		if row.CheckID == c.checkID() {
			return row.ModifyIndex
		}
	}
	return 0
}

// outdatedReads describes the reads that miss a version which another request had seen before they began.
func outdatedReads(all []sighting, lease time.Duration) (found []string) {
	for _, read := range all {
		before := read.call
		if read.act == readDefault {
			before -= lease.Nanoseconds()
		}
		if at := slices.IndexFunc(all, func(s sighting) bool { return s.ret < before && s.index > read.index }); at >= 0 {
			found = append(found, fmt.Sprintf("%+v comes after %+v", read, all[at]))
		}
	}
	return found
}

// CheckWatches has a watcher wait at each endpoint, writes twice, and returns an error unless all see the last write
// within a second. Call it after Stop. The cluster must be healthy.
func (r *Run) CheckWatches(endpoints []Endpoint) error {
	writer := catalogClient{client: client{Endpoint: endpoints[0], run: r}}
	var last atomic.Uint64
	var watchers sync.WaitGroup
	errs, end := make([]error, len(endpoints)), time.Now().Add(2*time.Second)
	for i, e := range endpoints {
		watchers.Go(func() {
			c, seen := catalogClient{client: client{Endpoint: e, run: r}}, uint64(0)
			for time.Now().Before(end) { // the last request ends by the client's timeout, so only a wake-up brings news
				if status, text, err := c.send(time.Until(end), http.MethodGet, fmt.Sprintf("/v1/health/node/%s?index=%d", r.lastingNode, seen), ""); err == nil && status == http.StatusOK {
					seen = c.indexIn(text)
				}
				time.Sleep(50 * time.Millisecond)
			}
			if seen != last.Load() {
				errs[i] = fmt.Errorf("the watcher at %s has the index %d, and the last write %d", e.Agent, seen, last.Load())
			}
		})
	}
	for range 2 {
		time.Sleep(300 * time.Millisecond)
		last.Store(writer.do(setKey))
	}
	watchers.Wait()
	return errors.Join(errs...)
}
