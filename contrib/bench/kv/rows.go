//go:build linux

package main

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// row is something that programs do again and again.
type row struct {
	name     string
	programs int
	wanted   float64 // as a multiple of Consul's time
	step     func(*cluster) (time.Duration, error)
}

func allRows() []row {
	read, health := get("kv/one"), get("health/service/app?passing")
	return []row{
		{"read a key", 1, 0.8, timed(read)},
		{"read a key, 64 at once", 64, 0.8, timed(read)},
		{"write a key", 1, 0.8, timed(write)},
		{"write a key, 64 at once", 64, 0.8, timed(write)},
		{"session, lock, release, destroy", 1, 0.9, timed(lock)},
		{"a write wakes a watcher", 1, 0.9, wake},
		{"register and deregister", 1, 1, timed(register)},
		{"health of a service", 1, 0.6, timed(health)},
		{"health of a service, 64 at once", 64, 0.13, timed(health)},
	}
}

// measure repeats the row's step for some time.
func (r row) measure(c *cluster, lasts time.Duration) (cost, error) {
	before, err := c.cpuTime()
	if err != nil {
		return cost{}, err
	}
	var steps, total atomic.Int64
	var programs sync.WaitGroup
	errs, end := make([]error, r.programs), time.Now().Add(lasts)
	for i := range errs {
		programs.Go(func() {
			for again := true; again; again = errs[i] == nil && time.Now().Before(end) {
				var took time.Duration
				took, errs[i] = r.step(c)
				steps.Add(1)
				total.Add(int64(took))
			}
		})
	}
	programs.Wait()
	after, err := c.cpuTime()
	n := time.Duration(steps.Load())
	return cost{time.Duration(total.Load()) / n, (after - before) / n}, cmp.Or(append(errs, err)...)
}

func timed(step func(*cluster) error) func(*cluster) (time.Duration, error) {
	return func(c *cluster) (time.Duration, error) {
		began := time.Now()
		err := step(c)
		return time.Since(began), err
	}
}

func get(path string) func(*cluster) error {
	return func(c *cluster) error { return c.call("GET", path, "", nil) }
}

func write(c *cluster) error {
	value := c.value()
	return c.call("PUT", "kv/many/"+value[len(value)-2:], value, nil)
}

func lock(c *cluster) error {
	var session struct{ ID string }
	if err := c.call("PUT", "session/create", `{"TTL": "15s"}`, &session); err != nil {
		return err
	}
	for _, path := range []string{"kv/lock?acquire=", "kv/lock?release=", "session/destroy/"} {
		if err := c.call("PUT", path+session.ID, "", nil); err != nil {
			return err
		}
	}
	return nil
}

func register(c *cluster) error {
	id := fmt.Sprint("job", c.count.Add(1))
	if err := c.call("PUT", "agent/service/register", `{"Name": "job", "ID": "`+id+`"}`, nil); err != nil {
		return err
	}
	return c.call("PUT", "agent/service/deregister/"+id, "", nil)
}

// wake returns the time from the start of a write until a watcher at the other client has it.
func wake(c *cluster) (time.Duration, error) {
	index, err := c.send(c.Far, c.token, "GET", "kv/one", "", nil)
	if err != nil {
		return 0, err
	}
	var began time.Time
	written := make(chan error)
	time.AfterFunc(15*time.Millisecond, func() { // the watcher blocks by then
		began = time.Now()
		written <- c.call("PUT", "kv/one", c.value(), nil)
	})
	next, err := c.send(c.Far, c.token, "GET", "kv/one?index="+index, "", nil)
	woken := time.Now()
	if next == index {
		err = fmt.Errorf("the watcher of %s returned without a change", c.Program)
	}
	err = cmp.Or(<-written, err)
	return woken.Sub(began), err
}
