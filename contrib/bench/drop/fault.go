//go:build linux

package main

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
)

// fault says how an instance misbehaves. The zero value is a healthy instance.
type fault struct {
	errorShare float64       // the chance that a request gets 503
	delay      time.Duration // before each reply
	onlyProbes bool          // callers are served as usual
	lasts      span          // zero if the fault stays
}

// span is a range of durations.
type span struct{ from, to time.Duration }

func (s span) draw(rng *rand.Rand) time.Duration {
	return s.from + time.Duration(rng.Float64()*float64(s.to-s.from))
}

// faultyInstance is an HTTP handler that can be given a fault.
type faultyInstance struct {
	mu    sync.Mutex
	fault fault

	// Probes have their own random numbers, so that a seed gives them the same replies whatever the caller does.
	probeLuck, callLuck *rand.Rand
}

func newFaultyInstance(seed uint64) *faultyInstance {
	return &faultyInstance{probeLuck: rand.New(rand.NewPCG(seed, 0)), callLuck: rand.New(rand.NewPCG(seed, 1))}
}

func (f *faultyInstance) set(to fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = to
}

// reply decides on the reply to one request.
func (f *faultyInstance) reply(path string) (status int, delay time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()

	luck := f.callLuck
	if path == "/health" {
		luck = f.probeLuck
	} else if f.fault.onlyProbes {
		return http.StatusOK, 0
	}

	if f.fault.errorShare > 0 && luck.Float64() < f.fault.errorShare {
		return http.StatusServiceUnavailable, f.fault.delay
	}
	return http.StatusOK, f.fault.delay
}

func (f *faultyInstance) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status, delay := f.reply(r.URL.Path)
	if wait.Sleep(r.Context(), delay) != nil {
		return // the client has given up
	}
	w.WriteHeader(status)
}

// startFaultyInstances serves the instances of an episode from this process.
func startFaultyInstances(e *episode) (disturbance, error) {
	var all []*faultyInstance
	for i := range e.instances {
		l, err := net.Listen("tcp", e.address(i))
		if err != nil {
			return nil, err
		}

		instance := newFaultyInstance(e.rng.Uint64())
		all = append(all, instance)

		server := &http.Server{Handler: instance}
		go server.Serve(l) // until it is closed
		e.atEnd(server.Close)
	}

	setFault := func(to fault) {
		for _, instance := range all[:e.affected] {
			instance.set(to)
		}
	}

	return func(ctx context.Context) error {
		setFault(e.fault)
		if e.fault.lasts == (span{}) {
			return nil
		}

		defer setFault(fault{})
		return wait.Sleep(ctx, e.fault.lasts.draw(e.rng))
	}, nil
}
